// The page "Cluster": what it survives now, and what needs attention.

import { roomDomains, session } from "../session.js";
import { el } from "../ui/dom.js";
import { duration, number, prose, sentence } from "../ui/format.js";
import { empty, heading, small } from "../ui/widgets.js";
import { charts } from "./charts.js";
import { isLed, liveView, monitor, serves } from "./monitor.js";
import { moveList } from "./moves.js";
import { nodesByZone } from "./nodes.js";
import { shardMap } from "./shards.js";

/** @import { Content } from "../ui/dom.js" */
/** @import { Tone } from "../ui/widgets.js" */
/** @import { Figures, Status } from "./monitor.js" */

export function clusterPage() {
  return [heading("Cluster", `Serves ${session.domain}, with rooms at ${roomDomains().join(", ")}.`), liveView(draw)];
}

function draw() {
  const { status, isStale, error } = monitor;
  if (!status) return error ? verdict("bad", "No contact with the cluster", [error]) : empty("Loading…");

  const details = [nodesByZone(status), totals(status), moveList(status), charts(status), shardMap(status)];
  return [isStale ? staleVerdict() : currentVerdict(status), el("div", { class: isStale ? "stack stale" : "stack" }, details)];
}

function staleVerdict() {
  const age = duration((Date.now() - monitor.receivedAt) / 1000);
  const note = `${monitor.error} Everything below is ${age} old, and may be wrong by now. The console keeps trying.`;
  return verdict("bad", "No contact with the cluster", [note]);
}

/** @param {Status} status */
function currentVerdict({ health, survives, reasons, warnings }) {
  const notes = [...reasons, ...warnings];
  if (health === "unavailable") return verdict("bad", "Some rooms or accounts are not served", notes);
  if (survives.nodes === 0) return verdict("warn", `The cluster works, but survives ${survives.summary}`, notes);
  return verdict(health === "healthy" ? "good" : "warn", `The cluster survives the loss of ${survives.summary}`, notes);
}

/** @param {Tone} tone @param {string} title @param {string[]} notes */
function verdict(tone, title, notes) {
  const items = notes.map((note) => el("li", {}, prose(sentence(note))));
  const list = items.length > 0 && el("ul", {}, items);
  return el("section", { class: `card verdict ${tone}` }, el("h2", { class: "dot" }, title), list);
}

/** @param {Status} status */
function totals({ nodes, groups, last_backup, last_verified, time, told_by, moves_pending }) {
  const figures = nodes.flatMap((line) => line.figures ?? []);
  const sum = (/** @type {(figures: Figures) => number} */ count) => figures.reduce((sum, each) => sum + count(each), 0);
  const serving = nodes.filter(serves);
  const shards = groups.filter((group) => group.shard !== null);
  const served = shards.filter(isLed);
  const alarms = sum(({ alarms }) => Object.keys(alarms).length);

  return el("dl", { class: "card totals" }, [
    total("Nodes serving", `${serving.length} of ${nodes.length}`, `as node ${told_by} sees it`, serving.length < nodes.length),
    total(
      "Shards served",
      `${served.length} of ${shards.length}`,
      `${moves_pending || "none"} moving`,
      served.length < shards.length,
    ),
    total("Clients", number(sum(({ sessions }) => sessions)), "connected"),
    total("Rooms", number(sum(({ rooms }) => rooms)), "on responding nodes"),
    total("Alarms", number(alarms), "on responding nodes", alarms > 0),
    last_backup === null
      ? total("Last backup", "Never", prose("see `conclave backup`"), true)
      : total("Last backup", duration(time - last_backup), "ago"),
    last_verified
      ? total("Data verified", duration(Math.max(time - last_verified, 0)), "ago")
      : total("Data verified", "Not yet", "checked weekly"),
  ]);
}

/** @param {string} name @param {string} value @param {Content} note @param {boolean} needsAttention */
function total(name, value, note, needsAttention = false) {
  return el("div", {}, el("dt", {}, name), el("dd", {}, el("b", { class: needsAttention && "warn" }, value), small(note)));
}
