// Live charts, with a line for each node.

import { el, svg } from "../ui/dom.js";
import { number } from "../ui/format.js";
import { card, small } from "../ui/widgets.js";
import { HISTORY_MS, monitor } from "./monitor.js";
import { linesOf } from "./series.js";

/** @import { Status } from "./monitor.js" */
/** @import { Measure, Point } from "./series.js" */
/** @typedef {{ title: string, unit: string, measure: Measure, combine: (values: number[]) => number }} Chart */

const MINUTE_MS = 60_000;

/** The number of colours in the style sheet. */
const COLOURS = 5;

/** @type {Chart[]} */
const CHARTS = [
  { title: "Clients", unit: "", combine: sum, measure: (now) => now.sessions },
  { title: "Stanzas", unit: "/s", combine: sum, measure: (now, before, seconds) => (now.stanzas - before.stanzas) / seconds },
  { title: "Commits", unit: "/s", combine: sum, measure: (now, before, seconds) => (now.commits - before.commits) / seconds },
  {
    title: "Commit time",
    unit: " ms",
    combine: (values) => Math.max(...values),
    measure: (now, before) => (now.commit_micros - before.commit_micros) / (now.commits - before.commits) / 1000,
  },
];

/** @param {Status} status */
export function charts({ nodes }) {
  const age = Math.min(Date.now() - monitor.samples[0].at, HISTORY_MS);
  const minutes = Math.max(1, Math.ceil(age / MINUTE_MS));

  const numbers = nodes.map(({ node }) => node);
  const figures = CHARTS.map((chart) => figure(chart, numbers, minutes));
  const legend = numbers.map((node, index) => el("small", { class: `dot series-${index % COLOURS}` }, `Node ${node}`));
  return card("Load", el("div", { class: "charts" }, figures), legend);
}

/** @param {Chart} chart @param {number[]} nodes @param {number} minutes */
function figure({ title, unit, measure, combine }, nodes, minutes) {
  const series = nodes.map((node) => linesOf(monitor.samples, node, measure));
  const points = series.flat(2);
  const top = roundUp(Math.max(1, ...points.map(({ value }) => value)));

  const latest = points.filter(({ at }) => at === monitor.receivedAt).map(({ value }) => value);
  const current = latest.length && !monitor.isStale ? number(combine(latest)) + unit : "–";

  const paths = series.map((lines, index) => {
    return svg("path", { class: `series-${index % COLOURS}`, d: lines.map((line) => outline(line, minutes, top)).join("") });
  });
  return el("figure", {}, [
    el("figcaption", {}, title, el("b", {}, current)),
    small(number(top) + unit),
    svg("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img", "aria-label": `${title} by node` }, paths),
    el("div", { class: "axis" }, small(`${minutes} min ago`), small("now")),
  ]);
}

/** @param {Point[]} line @param {number} minutes @param {number} top */
function outline(line, minutes, top) {
  const now = Date.now();
  const points = line.map(({ at, value }) => ({ x: 1 - (now - at) / (minutes * MINUTE_MS), y: 1 - value / top }));
  const visible = points.filter(({ x }) => x >= 0).map(({ x, y }) => `${(100 * x).toFixed(2)} ${(100 * y).toFixed(1)}`);

  // The last step, of no length, makes a single point visible.
  return visible.length ? `M${visible.join("L")}h0` : "";
}

/**
 * The next of 2, 5, 10, 20 and so on.
 * @param {number} value
 */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([2, 5].find((step) => step * power > value) ?? 10);
}

/** @param {number[]} values */
function sum(values) {
  return values.reduce((total, value) => total + value, 0);
}
