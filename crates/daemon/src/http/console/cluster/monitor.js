// Polls the cluster's status on every page, and keeps the figures for the charts.

import { call } from "../api.js";
import { el, keepFocus, patch } from "../ui/dom.js";
import { messageOf } from "../ui/format.js";
import { badge } from "../ui/widgets.js";

/** @import { Content } from "../ui/dom.js" */
/** @import { Tone } from "../ui/widgets.js" */
/**
 * @typedef {object} Figures
 * @property {number} began_ms
 * @property {number} sessions
 * @property {number} rooms
 * @property {number | null} disk_free
 * @property {Record<string, string>} alarms
 * @property {number} counted_ms When the node read the following counters.
 * @property {number} stanzas
 * @property {number} commits
 * @property {number} commit_micros
 */
/**
 * @typedef {object} NodeRow
 * @property {number} node
 * @property {string} stands
 * @property {boolean} [leaves_gradually]
 * @property {string} version
 * @property {string} peer
 * @property {string} [zone]
 * @property {Figures} [figures]
 */
/**
 * @typedef {object} RaftGroup
 * @property {number | null} shard Null for meta.
 * @property {number | null} leader
 * @property {number | null} applied Null if the leader did not respond.
 * @property {number[]} voters
 * @property {number[]} learners
 * @property {{ node: number, entries: number }[]} behind
 */
/**
 * @typedef {object} Move
 * @property {number} shard
 * @property {number[]} from
 * @property {number[]} to
 * @property {string} reason_text
 * @property {boolean} needed
 * @property {string} stage
 * @property {number} bytes
 * @property {number} bytes_left
 * @property {{ text: string } | null} obstacle
 */
/**
 * @typedef {object} Status
 * @property {"healthy" | "degraded" | "unavailable"} health
 * @property {{ nodes: number, summary: string }} survives
 * @property {string[]} reasons
 * @property {string[]} warnings
 * @property {NodeRow[]} nodes
 * @property {RaftGroup[]} groups
 * @property {number | null} last_backup
 * @property {number | null} last_verified
 * @property {Move[]} moves
 * @property {number} moves_pending
 * @property {number} told_by
 * @property {number} time
 */
/** @typedef {{ at: number, figures: Map<number, Figures | undefined> }} Sample The figures by node, at a time of this tab. */

const POLL_MS = 2000;
export const HISTORY_MS = 600_000;

/** A status this old says nothing about the present. It allows for a node that waits for a silent peer. */
export const STALE_MS = 8000;

/** @type {Record<Status["health"], Tone>} */
const HEALTH_TONES = { healthy: "good", degraded: "warn", unavailable: "bad" };

class Monitor {
  /** @type {Status | null} */
  status = null;
  /** @type {Sample[]} */
  samples = [];
  receivedAt = 0;
  /** Why the last poll failed. */
  error = "";
  isPolling = false;
  timer = 0;

  get isStale() {
    return this.error !== "" || Date.now() - this.receivedAt > STALE_MS;
  }

  async poll() {
    // The status ages while a call hangs.
    redraw();
    if (this.isPolling) return;

    this.isPolling = true;
    try {
      this.record(await call("GET", "/cluster", undefined, STALE_MS));
    } catch (error) {
      this.error = messageOf(error);
    }
    this.isPolling = false;
    redraw();
  }

  /** @param {Status} status */
  record(status) {
    this.status = status;
    this.receivedAt = Date.now();
    this.error = "";

    this.samples = this.samples.filter(({ at }) => this.receivedAt - at < HISTORY_MS);
    this.samples.push({ at: this.receivedAt, figures: new Map(status.nodes.map((line) => [line.node, line.figures])) });
  }
}

export let monitor = new Monitor();

export function startMonitor() {
  stopMonitor();
  monitor.timer = setInterval(() => monitor.poll(), POLL_MS);
  monitor.poll();

  // The browser suspends the timers of a hidden tab.
  document.addEventListener("visibilitychange", redraw);
}

export function stopMonitor() {
  clearInterval(monitor.timer);
  monitor = new Monitor();
}

/**
 * An element that is drawn again at each poll.
 * @param {() => Content} draw
 */
export function liveView(draw) {
  const element = el("div", { class: "live", tabindex: -1 }, draw());
  element.addEventListener("redraw", () => keepFocus(element, () => patch(element, draw())));
  return element;
}

export function healthBadge() {
  if (!monitor.status && !monitor.error) return badge("connecting");
  if (!monitor.status || monitor.isStale) return badge("no contact", "bad");
  return badge(monitor.status.health, HEALTH_TONES[monitor.status.health]);
}

/**
 * A node that is being removed serves until its shards have moved.
 * @param {NodeRow} line
 */
export function serves(line) {
  return line.stands === "serving" || (line.stands === "leaving" && line.leaves_gradually === true);
}

/** @param {NodeRow} line */
export function isAway(line) {
  return line.stands === "down" || line.stands === "silent";
}

/** @param {RaftGroup} group */
export function isLed(group) {
  return group.leader !== null && group.applied !== null;
}

function redraw() {
  document.querySelectorAll(".live").forEach((element) => element.dispatchEvent(new Event("redraw")));
}
