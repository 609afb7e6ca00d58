// The platform's WebSocket. In Node.js, the import `#web-socket` resolves to node/web-socket.ts instead.

import { encodeToken } from "./endpoint.js";
import type { WebSocketLike } from "./subscription.js";

/** A browser cannot set headers, and a URL would reach logs, so the token travels as a subprotocol. */
export function openWebSocket(url: string, token: string | undefined): WebSocketLike {
  if (globalThis.WebSocket === undefined) {
    throw new TypeError("this platform has no WebSocket: give the client a `webSocket`, e.g. (url) => new WebSocket(url) of package ws");
  }
  return new globalThis.WebSocket(url, token === undefined ? [] : ["witan", `witan.bearer.${encodeToken(token.trim())}`]);
}
