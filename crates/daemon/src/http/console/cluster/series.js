// Turns the samples of one node into the lines of a chart.

import { STALE_MS } from "./monitor.js";

/** @import { Figures, Sample } from "./monitor.js" */
/** @typedef {{ at: number, value: number }} Point */
/** @typedef {(now: Figures, before: Figures, seconds: number) => number} Measure Not finite if there is no value. */

/** A rate spans this many polls. Over one, a quiet node would seldom have a commit to time. */
const RATE_SAMPLES = 5;

/**
 * Silence or a restart of the node ends a line, so no rate is computed across either.
 * @param {Sample[]} samples @param {number} node @param {Measure} measure
 */
export function linesOf(samples, node, measure) {
  /** @type {Point[][]} */
  const lines = [];
  /** @type {{ at: number, figures: Figures }[]} */
  let recent = [];
  let isBroken = true;

  for (const { at, figures: byNode } of samples) {
    const figures = byNode.get(node);
    const last = recent.at(-1);
    if (!last || figures?.began_ms !== last.figures.began_ms || at - last.at > STALE_MS) {
      recent = [];
      isBroken = true;
    }
    if (!figures) continue;

    recent = [...recent.slice(-RATE_SAMPLES), { at, figures }];
    const value = measure(figures, recent[0].figures, (figures.counted_ms - recent[0].figures.counted_ms) / 1000);

    const hasValue = Number.isFinite(value);
    if (hasValue && isBroken) lines.push([]);
    if (hasValue) lines.at(-1)?.push({ at, value });
    isBroken = !hasValue;
  }
  return lines;
}
