// A card for each node, by zone.

import { call, path } from "../api.js";
import { may } from "../session.js";
import { ask } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { bytes, duration, plural } from "../ui/format.js";
import { badge, button, row, small } from "../ui/widgets.js";
import { isAway, monitor, serves } from "./monitor.js";

/** @import { Tone } from "../ui/widgets.js" */
/** @import { Figures, NodeRow, Status } from "./monitor.js" */

/** @param {Status} status */
export function nodesByZone({ nodes, time }) {
  const zones = [...new Set(nodes.map((line) => line.zone ?? ""))].sort();
  const hasZones = zones.some(Boolean);

  const sections = zones.map((zone) => {
    const title = hasZones ? el("h2", {}, zone ? `Zone ${zone}` : "No zone") : el("h2", { class: "unseen" }, "Nodes");
    const cards = nodes.filter((line) => (line.zone ?? "") === zone).map((line) => nodeCard(line, time));
    return el("section", { class: "zone" }, title, el("div", { class: "nodes" }, cards));
  });
  return el("div", { class: "nodes" }, sections);
}

/** @param {NodeRow} line @param {number} now */
function nodeCard(line, now) {
  const state = line.stands === "silent" ? "not responding" : line.stands;
  const alarms = Object.keys(line.figures?.alarms ?? {});
  const tone = toneOf(line, alarms);

  const title = row(
    el("h3", { class: "dot" }, `Node ${line.node}`),
    badge(monitor.isStale ? `was ${state}` : state, tone),
    alarms.map((alarm) => badge(alarm, "warn")),
  );
  const facts = [line.figures && load(line.figures, now), small(line.peer, line.version && `, version ${line.version}`)];
  return el("article", { class: `card node ${tone}` }, title, drainButton(line), el("p", {}, facts));
}

/** @param {NodeRow} line @param {string[]} alarms @returns {Tone} */
function toneOf(line, alarms) {
  if (monitor.isStale || line.stands === "invited") return "plain";
  if (isAway(line)) return "bad";

  // Without a majority, a node counts as serving although it can do little.
  const isAvailable = monitor.status?.health !== "unavailable";
  return line.stands === "serving" && isAvailable && !alarms.length ? "good" : "warn";
}

/** @param {Figures} figures @param {number} now */
function load({ sessions, rooms, disk_free, began_ms }, now) {
  const disk = disk_free !== null && `, ${bytes(disk_free)} free`;
  return small(`${plural(sessions, "client")}, ${plural(rooms, "room")}`, disk, `, up ${duration(now - began_ms / 1000)}`);
}

/** @param {NodeRow} line */
function drainButton(line) {
  if (!may("operate") || monitor.isStale) return null;

  const { node, stands } = line;
  const subject = `node ${node}`;
  if (serves(line)) return button("Drain", () => drain(node), { subject });
  return ["draining", "drained"].includes(stands) && button("Undrain", () => undrain(node), { subject });
}

/** @param {number} node */
function drain(node) {
  ask({
    title: `Drain node ${node}?`,
    text: "Its clients and rooms move to the other nodes, so that you can stop it. The cluster refuses if it needs the node.",
    verb: "Drain",
    danger: true,
    submit: () => call("PUT", path`/nodes/${node}/drain`),
    done: `Node ${node} is draining.`,
  });
}

/** @param {number} node */
function undrain(node) {
  ask({
    title: `Undrain node ${node}?`,
    text: "It restarts, and then takes clients and rooms again.",
    verb: "Undrain",
    submit: () => call("DELETE", path`/nodes/${node}/drain`),
    done: `Node ${node} returns to service.`,
  });
}
