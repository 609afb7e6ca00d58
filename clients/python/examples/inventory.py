"""An inventory that never oversells, and fills each order once. Run it where you ran `witan testnet up -s 2 -d`."""

import asyncio
import json
import uuid
from collections import Counter
from pathlib import Path

from witan import Add, AsyncClient, Entry, Op, Put, SecretKey


async def restock(client: AsyncClient, product: str, quantity: int) -> None:
    await client.transact([Add(f"stock/{product}", quantity)])


async def sell(client: AsyncClient, order: str, products: list[str]) -> bool:
    """Takes all products from stock and records the order. Returns false if one is sold out or the order exists."""
    wanted = Counter(f"stock/{product}".encode() for product in products)

    def take(entries: list[Entry]) -> list[Op]:
        *stocks, record = entries
        if record.value is not None or any(stock.as_int() < wanted[stock.key] for stock in stocks):
            return []
        return [*(Add(key, -count) for key, count in wanted.items()), Put(record.key, json.dumps(products))]

    # All buyers of a product compete for one key, so one may lose many times. From protocol version 5 on,
    # `AddBounded(key, -count, min=0)` avoids both the read and these conflicts.
    return await client.update([*wanted, f"order/{order}"], take, attempts=100) is not None


async def main(nodes: list[str], key: SecretKey) -> None:
    async with AsyncClient(nodes, key=key) as client:
        await restock(client, "lamp", 3)
        sold = await asyncio.gather(*(sell(client, uuid.uuid4().hex, ["lamp"]) for _ in range(5)))
        print(f"{sum(sold)} of {len(sold)} buyers got a lamp")


if __name__ == "__main__":
    network = json.loads(Path(".witan/local/testnet.json").read_text())
    asyncio.run(main([node["rpc"] for node in network["nodes"]], SecretKey(network["accounts"][0]["secret"])))
