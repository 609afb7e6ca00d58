// Fetches and checks the pages of one scan.

import { type Bytes, fromHex } from "./bytes.js";
import { type CallOptions, type Params, type WitanClient, endpointOf } from "./client.js";
import { type Cluster, type Request, type RunOptions, isAbandoned } from "./cluster.js";
import { TransportError, WitanError, isObject } from "./errors.js";
import { type Position, arePositions } from "./positions.js";
import { entryOf } from "./requests.js";
import { ERROR_CODES } from "./rpc-types.js";
import type { Entry } from "./wire.js";

export interface ScanEntry extends Entry {
  key: Bytes;
  /** Only in a consistent scan: the counter or balance has an exact value, but a version that passes no check. */
  provisional: boolean;
  /** Only in a plain scan: no quorum confirms the node's chain, so the entry may be stale, or lost in a recovery. */
  outOfTouch: boolean;
}

/** The node has dropped or pruned a consistent scan's view. Do not mix its entries with those of a new scan. */
export class ScanExpiredError extends WitanError {
  override name = "ScanExpiredError";

  constructor({ code, data }: WitanError) {
    super(code, "the scan's view has expired: discard its entries, and scan again", data);
  }
}

/** The parameters that every page repeats. */
type Query = Params<"state_scan"> & { prefix: string; limit: number };

interface Page {
  client: WitanClient;
  entries: ScanEntry[];
  cursor: string | null;
  positions: Position[];
  /** The last key of the scan so far, in hex, which sorts like its bytes. */
  lastKey: string | undefined;
}

const MAX_EMPTY_PAGES = 10_000;

export class Pages {
  readonly #cluster: Cluster;
  readonly #query: Query;
  readonly #options: RunOptions;
  #previous: Page | undefined;
  #emptyPages = 0;

  constructor(cluster: Cluster, query: Query, options: RunOptions) {
    [this.#cluster, this.#query, this.#options] = [cluster, query, options];
  }

  get isDone(): boolean {
    return this.#previous?.cursor === null;
  }

  /** Empty for a plain scan, and before the first page. */
  get positions(): Position[] {
    return structuredClone(this.#previous?.positions ?? []);
  }

  /** Fetches the next page. After a failure, the scan is still at the same page. */
  async next(): Promise<ScanEntry[]> {
    if (this.#emptyPages >= MAX_EMPTY_PAGES) throw new TransportError(`the scan returned ${MAX_EMPTY_PAGES} empty pages in a row`);
    const origin = this.#query.consistent ? this.#previous?.client : undefined;
    const request: Request<Page> = (client, call) => (origin ? this.#continueView(client, call, origin) : this.#fetch(client, call));
    const page = await this.#cluster.run(request, { ...this.#options, first: origin });
    [this.#previous, this.#emptyPages] = [page, page.entries.length > 0 ? 0 : this.#emptyPages + 1];
    return page.entries;
  }

  /** A cursor may need state on the node that gave it, so only that node's errors can end the scan. */
  async #continueView(client: WitanClient, call: CallOptions, origin: WitanClient): Promise<Page> {
    try {
      return await this.#fetch(client, call);
    } catch (error) {
      if (client !== origin && !isAbandoned(error)) throw new TransportError(`${endpointOf(client).name} cannot continue the scan`, { cause: error });
      const isExpired = error instanceof WitanError && (error.code === ERROR_CODES.Pruned || error.data["expired"] === true);
      throw isExpired ? new ScanExpiredError(error) : error;
    }
  }

  async #fetch(client: WitanClient, call: CallOptions): Promise<Page> {
    const { prefix, limit, consistent } = this.#query;
    const from = this.#previous?.cursor;
    const page = await client.call("state_scan", { ...this.#query, ...(typeof from === "string" && { cursor: from }) }, call);
    if (!isObject(page) || !Array.isArray(page.items) || page.items.length > limit || !(page.nextCursor === null || typeof page.nextCursor === "string")) {
      throw new TransportError(`expected a scan's page of at most ${limit} items`);
    }
    if (page.nextCursor === from) throw new TransportError("the scan's cursor did not advance");
    const keys = page.items.map((item) => item?.key);
    if (!keys.every((key) => typeof key === "string" && key.startsWith(prefix))) throw new TransportError("the node listed a key outside the prefix");
    if (consistent) this.#checkOrder(keys);
    const outOfTouch = page.outOfTouch === true;
    return {
      client,
      entries: page.items.map((item) => ({ key: fromHex(item.key, "key"), ...entryOf(item), provisional: item.provisional === true, outOfTouch })),
      cursor: page.nextCursor,
      positions: consistent ? this.#checkedPositions(page.positions) : [],
      lastKey: keys.at(-1) ?? this.#previous?.lastKey,
    };
  }

  #checkOrder(keys: string[]): void {
    let last = this.#previous?.lastKey;
    for (const key of keys) {
      if (last !== undefined && (this.#query.reverse ? key >= last : key <= last)) throw new TransportError("the scan returned keys out of order");
      last = key;
    }
  }

  #checkedPositions(positions: unknown): Position[] {
    if (!arePositions(positions) || positions.length === 0 || new Set(positions.map(({ group }) => group)).size < positions.length) {
      throw new TransportError("a consistent scan needs one position for each shard");
    }
    if (this.#previous && viewOf(positions) !== viewOf(this.#previous.positions)) throw new TransportError("the scan's page belongs to another view");
    return positions;
  }
}

function viewOf(positions: Position[]): string {
  return positions.map(({ group, height, index, generation }) => JSON.stringify([group, height, index ?? 0, generation])).sort().join();
}
