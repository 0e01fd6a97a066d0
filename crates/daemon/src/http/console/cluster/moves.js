// The moves of replicas that are left, with their progress and their obstacles.

import { el } from "../ui/dom.js";
import { bytes, plural, prose, sentence } from "../ui/format.js";
import { badge, card, small, table } from "../ui/widgets.js";

/** @import { Move, Status } from "./monitor.js" */

/** A cluster can have a thousand shards, of which only a few move at once. */
const ROWS_MAX = 16;

/** The order of the rows. */
const STAGES = ["begun", "blocked", "due", "waiting"];

/** @param {Status} status */
export function moveList({ moves }) {
  if (moves.length === 0) return null;

  const sorted = [...moves].sort((one, other) => STAGES.indexOf(one.stage) - STAGES.indexOf(other.stage));
  const rows = sorted.slice(0, ROWS_MAX).map(cells);
  const count = moves.length > ROWS_MAX && small(`the first ${ROWS_MAX} of ${plural(moves.length, "move")}`);
  return card("Moves", table(["Shard", "Nodes", "Reason", "Copied", "State"], rows), count);
}

/** @param {Move} move */
function cells({ shard, from, to, reason_text, needed, stage, bytes: size, bytes_left, obstacle }) {
  const hasReceiver = String(from) !== String(to);
  const state = badge(stage, stage === "blocked" && needed ? "warn" : "plain");

  return [
    String(shard),
    `${from.join(", ")} → ${hasReceiver ? to.join(", ") : "?"}`,
    reason_text,
    `${bytes(Math.max(size - bytes_left, 0))} of ${bytes(size)}`,
    el("div", {}, state, " ", obstacle && small(prose(sentence(obstacle.text)))),
  ];
}
