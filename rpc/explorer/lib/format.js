// How things are written.

import { fromHex, utf8 } from "../vendor/witan-client.js";

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const clock = new Intl.DateTimeFormat("en-GB", { hour: "2-digit", minute: "2-digit", second: "2-digit" });
const day = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short", year: "numeric" });

export const number = (value) => (value === null || value === undefined ? "–" : whole.format(value));

/** Decimal text of any length, in groups of three digits. */
export const decimal = (text) => String(text).replace(/\B(?=(\d{3})+$)/g, ",");

export const short = (hash) => (hash.length > 18 ? `${hash.slice(0, 8)}…${hash.slice(-6)}` : hash);
export const shortAccount = (account) => (account.length > 22 ? `${account.slice(0, 11)}…${account.slice(-6)}` : account);

export function time(ms) {
  const date = new Date(ms);
  return `${clock.format(date)}.${String(date.getMilliseconds()).padStart(3, "0")}`;
}
export const date = (ms) => `${day.format(new Date(ms))}, ${time(ms)}`;

export function age(ms, now = Date.now()) {
  const seconds = Math.max(0, (now - ms) / 1000);
  if (seconds < 2) return "now";
  if (seconds < 60) return `${Math.floor(seconds)} s ago`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ago`;
  if (seconds < 86400) return `${Math.floor(seconds / 3600)} h ago`;
  return `${Math.floor(seconds / 86400)} d ago`;
}

export function span(ms) {
  if (ms === null || ms === undefined || Number.isNaN(ms)) return "–";
  if (Math.abs(ms) < 10) return `${ms.toFixed(1)} ms`;
  if (Math.abs(ms) < 1000) return `${Math.round(ms)} ms`;
  return `${(ms / 1000).toFixed(ms < 10_000 ? 2 : 1)} s`;
}

/** A duration as a whole number of a fitting unit. */
export function roughSpan(ms) {
  const [size, unit] = [[86_400_000, "d"], [3_600_000, "h"], [60_000, "min"]].find(([size]) => ms >= 2 * size) ?? (ms < 1000 ? [1, "ms"] : [1000, "s"]);
  return `${number(ms / size)} ${unit}`;
}

/** A TTL in the largest unit that shows it exactly. */
export function ttl(ms) {
  const [size, unit] = [[86_400_000, "d"], [3_600_000, "h"], [60_000, "min"], [1000, "s"]].find(([size]) => ms % size === 0) ?? [1, "ms"];
  return `${number(ms / size)} ${unit}`;
}

/** Characters that nobody sees, so that two names could look the same. */
const UNSEEN = /[\p{Cc}\p{Cf}\p{Co}\p{Cn}]/u;
/** Those of them that texts are made with: lines, tabs, and what joins or parts letters. */
const LAYOUT = /[\t\n\r\u200c\u200d]/g;

/** The name that bytes in hex are, if they are text that can be shown; else as they are. */
export const readable = (hex) => textOf(hex) ?? hex;

/** Bytes in hex as text, if they are text that can be shown; `layout` says that lines and tabs can. */
export function textOf(hex, layout = false) {
  try {
    const text = utf8(fromHex(hex));
    const seen = layout ? text?.replace(LAYOUT, "") : text;
    return seen && !UNSEEN.test(seen) ? text : undefined;
  } catch {
    return undefined;
  }
}

/** Text as hex. */
export function hexOf(text) {
  return `0x${[...new TextEncoder().encode(text)].map((byte) => byte.toString(16).padStart(2, "0")).join("")}`;
}

export const clip = (text, most = 160) => (text.length > most ? `${text.slice(0, most)}…` : text);

export const plural = (count, one, many = `${one}s`) => `${number(count)} ${count === 1 ? one : many}`;

/** Names in a row: a, b and c. */
export const listed = (names, last = "and") => (names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} ${last} ${names.at(-1)}`);

export const slotCount = (ranges) => ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0);

/** The first few ranges: a rebalanced shard may have hundreds. */
export function slotRanges(ranges, most = 4) {
  const shown = ranges.slice(0, most).map(({ first, last }) => (first === last ? first : `${first}–${last}`)).join(", ");
  return ranges.length > most ? `${shown} and ${plural(ranges.length - most, "more range")}` : shown || "none";
}
