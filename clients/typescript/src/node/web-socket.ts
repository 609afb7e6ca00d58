// The WebSocket of `Witan` in Node.js. Version 20 has none, and only a header carries a token to nodes of every release.

import { WebSocket } from "ws";
import type { WebSocketLike } from "../subscription.js";

const MAX_MESSAGE_BYTES = 64 * 1024 * 1024;
/** A frozen node never answers a close frame, and the socket would keep the process alive. */
const CLOSE_TIMEOUT_MS = 1_000;

export function openWebSocket(url: string, token: string | undefined): WebSocketLike {
  const headers = token === undefined ? {} : { authorization: `Bearer ${token.trim()}` };
  const options = { headers, maxPayload: MAX_MESSAGE_BYTES, closeTimeout: CLOSE_TIMEOUT_MS };
  return new WebSocket(url, options);
}
