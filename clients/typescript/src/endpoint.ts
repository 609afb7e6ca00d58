// A node's URL and token, and the state that all clients of that node share.

import { base64nopad, base64urlnopad } from "@scure/base";
import { shown } from "./bytes.js";
import { CallQueue } from "./call-queue.js";
import { type TransportError, isObject, unsent } from "./errors.js";

/** By origin, the signal with which a test network ends all work that began before a revert. */
export const scopes: Map<string, AbortSignal> = new Map();

/** The queues that are in use, by `fetch` and URL. Clients share them, because they also share connections. */
const queues = new WeakMap<object, Map<string, CallQueue>>();

/** A shorter secret may be part of any word, so it is hidden only where it stands alone. */
const MIN_UNIQUE_LENGTH = 8;
/** Deeper parts of an error are dropped, because they would overflow the stack. */
const MAX_DEPTH = 32;

export interface EndpointOptions {
  token?: string;
  fetch?: typeof globalThis.fetch;
}

export class Endpoint {
  /** The URL for messages, without credentials or query. */
  readonly name: string;
  readonly #url: URL;
  readonly #options: EndpointOptions;
  #patterns: [token: RegExp, ofUrl: RegExp] | undefined;

  constructor(url: string, options: EndpointOptions) {
    const parsed = parseUrl(url);
    if (parsed === undefined || !/^https?:$/.test(parsed.protocol)) {
      // A token that was passed as the URL by mistake has no scheme.
      const isHarmless = /^\w+:[^@?#]*$/.test(url);
      throw new TypeError(`${isHarmless ? shown(url) : "this"} is not a valid node URL: expected http://host:port`);
    }
    [this.#url, this.#options] = [parsed, options];
    this.name = /[@?#]/.test(url) ? parsed.origin + parsed.pathname : String(url);
  }

  get scope(): AbortSignal | undefined {
    return scopes.get(this.#url.origin);
  }

  /** The node's queue. The caller must enter it at once, because an idle queue is dropped. */
  queue(): CallQueue {
    const [owner, { href }] = [this.#options.fetch ?? queues, this.#url];
    const byUrl = queues.get(owner) ?? new Map<string, CallQueue>();
    const queue = byUrl.get(href) ?? new CallQueue(() => byUrl.delete(href));
    queues.set(owner, byUrl.set(href, queue));
    return queue;
  }

  /** The reason for which no HTTP request can be made, if any. The platform's own error would quote the secret. */
  flaw(): TransportError | undefined {
    const { token, fetch } = this.#options;
    if (/[^\t\x20-\x7e\x80-\xff]/.test(String(token).trimEnd())) {
      return unsent(`${this.name}: the token has a character that an HTTP header cannot carry`, false);
    }
    const hasCredentials = this.#url.username !== "" || this.#url.password !== "";
    return hasCredentials && !fetch ? unsent(`${this.name}: a URL cannot hold a user or password: use the option \`token\``, false) : undefined;
  }

  /** Replaces the token and the URL's secrets, in each form in which a platform or server may repeat them. */
  redact(text: string): string {
    this.#patterns ??= this.#secrets();
    return text.replace(this.#patterns[0], "<token>").replace(this.#patterns[1], "<secret>");
  }

  #secrets(): [RegExp, RegExp] {
    const { username, password, search } = this.#url;
    const token = String(this.#options.token ?? "").trim();
    const ofUrl = [password || username, search.slice(1)].flatMap((part) => [part, decoded(part)]);
    const basic = password && base64nopad.encode(new TextEncoder().encode(decoded(`${username}:${password}`)));
    return [patternOf([token, encodeToken(token)]), patternOf([...ofUrl, basic])];
  }

  /** Redacts every string of a JSON value. */
  scrub(value: unknown, depth = 0): unknown {
    if (typeof value === "string") return this.redact(value);
    if (depth > MAX_DEPTH) return null;
    if (Array.isArray(value)) return value.map((item) => this.scrub(item, depth + 1));
    if (!isObject(value)) return value;
    return Object.fromEntries(Object.entries(value).map(([name, item]) => [this.redact(name), this.scrub(item, depth + 1)]));
  }
}

/** A token as unpadded base64url, which a WebSocket subprotocol can carry. */
export function encodeToken(token: string): string {
  return base64urlnopad.encode(new TextEncoder().encode(token));
}

function patternOf(secrets: string[]): RegExp {
  const forms = secrets.flatMap((secret) => (secret ? [JSON.stringify(secret).slice(1, -1), secret] : [])).map((form) => {
    const literal = form.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
    return form.length < MIN_UNIQUE_LENGTH ? `(?<!\\w)${literal}(?!\\w)` : literal;
  });
  return new RegExp(forms.join("|") || "(?!)", "g");
}

function parseUrl(url: string): URL | undefined {
  try {
    return new URL(url);
  } catch {
    // The platform's error holds the input.
    return undefined;
  }
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
