// Which node has which replica: a row for each node, and a column for each Raft group.

import { el } from "../ui/dom.js";
import { card } from "../ui/widgets.js";
import { isAway, isLed } from "./monitor.js";

/** @import { NodeRow, RaftGroup, Status } from "./monitor.js" */

/** Under load, a sound replica is often a few entries behind. */
const BEHIND_ENTRIES_MAX = 100;

/** Each state has a sign, so that colour is not the only difference. */
const STATES = {
  home: { sign: "●", label: "home" },
  replica: { sign: "○", label: "replica" },
  behind: { sign: "…", label: "catching up" },
  unled: { sign: "!", label: "no leader" },
  away: { sign: "×", label: "not responding" },
};

/** @typedef {keyof typeof STATES} State */

/** @param {Status} status */
export function shardMap({ nodes, groups }) {
  const names = groups.map(({ shard }) => el("th", { scope: "col" }, String(shard ?? "meta")));
  const rows = nodes.map((line) => {
    const cells = groups.map((group) => el("td", {}, square(stateOf(group, line))));
    return el("tr", {}, el("th", { scope: "row" }, `Node ${line.node}`), cells);
  });
  const table = el("table", {}, el("thead", {}, el("tr", {}, el("td"), names)), el("tbody", {}, rows));

  const states = /** @type {State[]} */ (Object.keys(STATES));
  const legend = states.map((state) => el("small", { class: "key", "aria-hidden": "true" }, square(state), STATES[state].label));
  return card("Shards", el("div", { class: "shards", tabindex: 0, role: "group", "aria-label": "Replicas" }, table), legend);
}

/** @param {RaftGroup} group @param {NodeRow} line @returns {State | null} */
function stateOf(group, line) {
  const isLearner = group.learners.includes(line.node);
  if (!isLearner && !group.voters.includes(line.node)) return null;
  if (isAway(line)) return "away";
  if (!isLed(group)) return "unled";
  if (group.leader === line.node) return "home";

  // Meta has permanent learners, but a shard's learner is a replica in the making.
  const isNew = isLearner && group.shard !== null;
  const isBehind = group.behind.some(({ node, entries }) => node === line.node && entries > BEHIND_ENTRIES_MAX);
  return isNew || isBehind ? "behind" : "replica";
}

/** @param {State | null} state */
function square(state) {
  return state && el("span", { class: `square ${state}`, role: "img", title: STATES[state].label }, STATES[state].sign);
}
