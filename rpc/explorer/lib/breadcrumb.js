// Keys and prefixes, shown by their segments.

import { html } from "../vendor/preact.js";
import { keysHref, segments } from "./prefixes.js";

/** @param {import("./prefixes.js").Segment} segment */
const label = ({ label: text, isHex }) => (isHex ? html`<span class="hex" title="binary, in hex">${text}</span>` : text);

/**
 * A whole key. The segments that it shares with `under` are dimmed.
 * @param {{ hex: string, under?: string }} props
 */
export const KeyText = ({ hex, under = "0x" }) => html`<span class="mono key-text">${segments(hex).map((segment) =>
  (segment.prefix !== hex && under.startsWith(segment.prefix) ? html`<span class="faint">${label(segment)}</span>` : label(segment)))}</span>`;

/**
 * Links to the listing of each shorter prefix.
 * @param {{ hex: string }} props
 */
export function Breadcrumb({ hex }) {
  const steps = [{ prefix: "0x", label: "All keys" }, ...segments(hex)];
  return html`<nav aria-label="Prefix" data-testid="breadcrumb"><ol class="crumbs">${steps.map((step, index) => html`<li class=${index > 0 ? "mono key-text" : ""}>${
    step.prefix === hex ? html`<b aria-current="location">${label(step)}</b>` : html`<a href=${keysHref(step.prefix)}>${label(step)}</a>`}</li>`)}</ol></nav>`;
}
