// A plot over time: uPlot with the page's colours. Its data is bounded by whoever makes it.

import uPlot from "../vendor/uplot.js";
import { html, useEffect, useRef, useState } from "../vendor/preact.js";

const HEIGHT = 170;
/** The steps of a scale of whole numbers. */
const STEPS = Array.from({ length: 9 }, (_, power) => [1, 2, 5].map((step) => step * 10 ** power)).flat();
const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(name).trim();

/** Counts the changes of the colour scheme. */
function useScheme() {
  const [count, setCount] = useState(0);
  useEffect(() => {
    const changed = () => setCount((before) => before + 1);
    const dark = matchMedia("(prefers-color-scheme: dark)");
    const watch = new MutationObserver(changed);
    watch.observe(document.documentElement, { attributes: true, attributeFilter: ["data-theme"] });
    dark.addEventListener("change", changed);
    return () => {
      watch.disconnect();
      dark.removeEventListener("change", changed);
    };
  }, []);
  return count;
}

/** Whole powers of ten around the values, from 10 to 1,000 at least. */
function decades(_plot, low, high) {
  const power = (value, round) => 10 ** round(Math.log10(value));
  return [power(Math.max(1, Math.min(low ?? 10, 10)), Math.floor), power(Math.max(high ?? 0, 999), Math.ceil)];
}

const powersOfTen = (_plot, _axis, low, high) => Array.from({ length: Math.round(Math.log10(high / low)) + 1 }, (_, power) => low * 10 ** power);

function options(width, series, show, bars, log) {
  const [ink, grid] = [colour("--faint"), colour("--line")];
  const axis = { stroke: ink, font: "11px system-ui", grid: { stroke: grid, width: 1 }, ticks: { stroke: grid, width: 1, size: 4 } };
  return {
    width,
    height: HEIGHT,
    // Half of the last time stands beyond the plot.
    padding: [8, 26, 0, 0],
    legend: { show: false },
    cursor: { y: false, points: { size: 6 } },
    scales: { y: log ? { distr: 3, range: decades, clamp: 1 } : { range: (_plot, _low, high) => [0, Math.max(high * 1.1, 1)] } },
    axes: [
      { ...axis, space: 70, size: 30, values: (_plot, splits) => splits.map((at) => new Date(at * 1000).toLocaleTimeString("en-GB")) },
      { ...axis, size: 56, ...(log ? { splits: powersOfTen, filter: (_plot, splits) => splits } : { incrs: STEPS }), values: (_plot, splits) => splits.map(show) },
    ],
    series: [{}, ...series.map(({ token, label, rings }) => ({
      label,
      stroke: colour(token),
      fill: bars ? colour(`${token}-soft`) : undefined,
      width: 1.6,
      spanGaps: bars,
      // A value between two gaps has no line.
      points: rings ? { show: true, size: 5, width: 1, fill: colour("--card") } : { show: !bars, size: 3, width: 0, fill: colour(token) },
      paths: bars ? uPlot.paths.stepped({ align: 1 }) : rings ? () => null : undefined,
    }))],
  };
}

/** `data` is [times in seconds, values of each series]; `series` are { token, label, rings }, and `show` writes a value. Series of `rings` have no line, and share one legend. */
export function Chart({ data, series, show, label, bars = false, log = false, testid }) {
  const place = useRef(null);
  const plot = useRef(null);
  const scheme = useScheme();
  const names = series.map(({ label: name }) => name).join();
  useEffect(() => {
    const node = place.current;
    const width = () => Math.max(120, node.clientWidth);
    plot.current = new uPlot(options(width(), series, show, bars, log), data, node);
    const sizes = new ResizeObserver(() => plot.current?.setSize({ width: width(), height: HEIGHT }));
    sizes.observe(node);
    return () => {
      sizes.disconnect();
      plot.current.destroy();
      plot.current = null;
    };
  }, [scheme, names]);
  useEffect(() => {
    plot.current?.setData(data);
  }, [data]);
  const ringed = series.find(({ rings }) => rings);
  return html`<figure class="chart" data-testid=${testid}>
    <div ref=${place} role="img" aria-label=${label}></div>
    <figcaption>${series.filter(({ rings }) => !rings).map(({ token, label: name }) => html`<span key=${name} class=${`key ${token.slice(2)}`}><i></i>${name}</span>`)}
      ${ringed && html`<span class="key ring"><i></i>${ringed.label}</span>`}</figcaption>
  </figure>`;
}
