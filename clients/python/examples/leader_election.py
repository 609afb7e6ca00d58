"""A service of which one replica works at a time. Start several with different names, and kill the leader.

Run it where you ran `witan testnet up -d` and `witan chain upgrade`.
"""

import argparse
import json
from contextlib import suppress
from pathlib import Path

from witan import Add, Client, Lease, SecretKey, WitanError

# The hash tag keeps both keys in one shard.
LEADER, TICKS = "{clock}/leader", "{clock}/ticks"


def lead(client: Client, lease: Lease) -> None:
    while not lease.wait_lost(timeout=1):
        try:
            # The guard stops a leader that was paused, and has yet to notice its successor.
            client.transact([Add(TICKS, 1)], checks=[lease.guard])
        except WitanError as error:
            print(f"stepping down: {error}", flush=True)
            return


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", help="this replica's name")
    name = parser.parse_args().name
    network = json.loads(Path(".witan/local/testnet.json").read_text())
    with Client([node["rpc"] for node in network["nodes"]], key=SecretKey(network["accounts"][0]["secret"])) as client:
        while True:
            with client.lock(LEADER, name, ttl=5) as lease:
                print(f"{name} leads with token {lease.token}", flush=True)
                lead(client, lease)


if __name__ == "__main__":
    with suppress(KeyboardInterrupt):
        main()
