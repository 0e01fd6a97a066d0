// Shows a window of a chat's messages, and holds the reader's place in it.
// Converse's own window counts from the oldest message, so it jumps whenever an archive adds some.

import { isDangling, sleep } from "./common.js";

/** How many rows a chat shows until its reader scrolls. Each costs some milliseconds. */
const WINDOW_ROWS = 100;

/** By how many rows the window grows when the reader comes near its edge. */
const STEP_ROWS = 30;

/** The shortest time between two changes of the rows. Each makes the browser lay out the whole window. */
const RENDER_PAUSE_SECONDS = 0.15;

export const PATCHES = [renderWindow, renderBurstsTogether, colourIconsByStyle];

/** @param {Client} client */
function renderWindow({ api }) {
  const { prototype } = api.elements.registry["converse-message-history"];
  const { render } = prototype;

  prototype.render = function () {
    const { rows, start, end } = windowOf(this.model);
    return render.call({ messages: rows.slice(start, end), renderMessage: this.renderMessage.bind(this) });
  };

  prototype.firstUpdated = function () {
    new Reader(this).watch();
  };
}

/**
 * Converse renders and measures the window for each message. A busy room would freeze the tab.
 * @param {Client} client
 */
function renderBurstsTogether({ api }) {
  const { prototype } = api.elements.registry["converse-message-history"];
  const { scheduleUpdate } = prototype;

  /** @type {WeakMap<MessageHistory, Promise<unknown>>} */
  const pauses = new WeakMap();

  prototype.scheduleUpdate = async function () {
    await pauses.get(this);
    pauses.set(this, sleep(RENDER_PAUSE_SECONDS));
    scheduleUpdate.call(this);
  };
}

/**
 * Each icon of a new row would make the browser compute the styles of the page, to learn its colour.
 * @param {Client} client
 */
function colourIconsByStyle({ api }) {
  const { prototype } = api.elements.registry["converse-icon"];
  const { getStyles } = prototype;

  prototype.getStyles = function () {
    const { color, size, css } = this;
    const fill = color.replace(/^var\((--[\w-]+)\)$/, "var($1, var(--secondary-color))");
    return `${fill && `fill: ${fill};`} ${getStyles.call({ color: "", size, css })}`;
  };
}

/**
 * Scrolls to a message, and marks it.
 * @param {Chat} chat
 * @param {Message} message
 */
export function showMessage(chat, message) {
  const rows = rowsOf(chat);
  const at = rows.indexOf(message);
  chat.ui.set({ scrolled: true, window: spanOf(rows, at - STEP_ROWS, at + STEP_ROWS), target: message });
}

class Reader {
  /**
   * A row in sight, and its distance from the bottom, from which the browser measures the scroll position.
   * @type {{ row: Element, distance: number } | undefined}
   */
  anchor;

  scrollTop = 0;

  /** @param {MessageHistory} history */
  constructor(history) {
    this.history = history;
    this.chat = history.model;
    this.box = /** @type {HTMLElement} */ (history.parentElement);
  }

  watch() {
    const { history, chat, box } = this;

    box.addEventListener("scroll", () => this.adjust());
    new ResizeObserver(() => this.adjust()).observe(history);
    history.listenTo(chat.ui, "change:target change:window", () => requestAnimationFrame(() => this.adjust()));
    history.listenTo(chat.ui, "change:scrolled", () => chat.ui.get("scrolled") || this.awaitsTarget() || this.goToNewest());
    this.offerWayBack();
  }

  /** Converse derives `scrolled` from the scroll position, some time after each scroll. That must not cancel the jump to a message. */
  awaitsTarget() {
    const target = this.chat.ui.get("target");
    return rowsOf(this.chat).some((row) => row === target);
  }

  /** Converse has such a button only while there are unread messages. */
  offerWayBack() {
    const button = Object.assign(document.createElement("button"), { className: "conclave-newest", textContent: "↓ Newest" });
    button.addEventListener("click", () => this.chat.ui.set({ scrolled: false }));
    this.box.after(button);

    const update = () => (button.hidden = !this.chat.ui.get("scrolled"));
    this.history.listenTo(this.chat.ui, "change:scrolled", update);
    update();
  }

  goToNewest() {
    this.anchor = undefined;
    this.box.scrollTop = 0;
    this.chat.ui.set({ window: undefined, is_reading_down: false });
  }

  adjust() {
    const { box, chat } = this;
    if (!box.clientHeight) return;

    if (box.scrollTop !== this.scrollTop) chat.ui.set({ is_reading_down: box.scrollTop > this.scrollTop });
    const isAtNewest = box.scrollTop > -1 && !chat.ui.get("window")?.to;

    if (chat.ui.get("target")) this.goToTarget();
    else if (isAtNewest) this.goToNewest();
    else this.holdPlace();

    this.scrollTop = box.scrollTop;
  }

  goToTarget() {
    const row = this.rows().find(({ model }) => model === this.chat.ui.get("target"));
    if (!row?.offsetHeight) return;

    for (const other of this.rows()) other.classList.toggle("conclave-target", other === row);
    this.box.scrollTop += middleOf(row) - middleOf(this.box);
    this.anchor = { row, distance: this.distanceOf(row) };

    const isAtNewest = this.box.scrollTop > -1 && !this.chat.ui.get("window")?.to;
    this.chat.ui.set({ target: undefined, scrolled: !isAtNewest });
  }

  holdPlace() {
    const { anchor, box, chat } = this;
    if (anchor?.row.isConnected) box.scrollTop -= this.distanceOf(anchor.row) - anchor.distance;

    // New rows appear on the side toward which the reader goes, so the anchor is on the other.
    const { top, bottom } = box.getBoundingClientRect();
    const inSight = this.rows().filter((row) => middleOf(row) > top && middleOf(row) < bottom);
    const row = inSight.at(chat.ui.get("is_reading_down") ? 0 : -1);
    if (row) this.anchor = { row, distance: this.distanceOf(row) };

    this.widenWindow();
  }

  widenWindow() {
    const { scrollTop, scrollHeight, clientHeight } = this.box;
    const isNearTop = scrollHeight - clientHeight + scrollTop < clientHeight;
    const isNearBottom = -scrollTop < clientHeight;

    const { rows, start, end } = windowOf(this.chat);
    this.chat.ui.set({ window: spanOf(rows, isNearTop ? start - STEP_ROWS : start, isNearBottom ? end + STEP_ROWS : end) });
  }

  rows() {
    return /** @type {MessageRow[]} */ ([...this.history.querySelectorAll("converse-chat-message")]);
  }

  /** @param {Element} row */
  distanceOf(row) {
    return this.history.getBoundingClientRect().bottom - row.getBoundingClientRect().top;
  }
}

/** @param {Element} element */
function middleOf(element) {
  const { top, bottom } = element.getBoundingClientRect();
  return (top + bottom) / 2;
}

/**
 * Converse shows a row for each message that a moderator has removed. After a purge, one row stands for all that follow each other.
 * @param {Chat} chat
 */
function rowsOf(chat) {
  /** @param {Message} [message] */
  const isRemoved = (message) => message?.get("moderated") === "retracted";

  // An archive has a tombstone for each correction of a retracted line too.
  const retractions = new Set();

  /** @param {Message} message */
  function isRepeated(message) {
    if (!message.get("retraction_id")) return false;

    const retraction = ["sender", "occupant_id", "retraction_id"].map((name) => message.get(name)).join(" ");
    const isKnown = retractions.has(retraction);
    retractions.add(retraction);
    return isKnown;
  }

  const shown = chat.messages.filter((message) => !isDangling(message) && !isRepeated(message));
  return shown.filter((message, at) => !(isRemoved(message) && isRemoved(shown[at - 1])));
}

/** @param {Chat} chat */
function windowOf(chat) {
  const rows = rowsOf(chat);
  const span = chat.ui.get("window");
  if (!span) return { rows, start: Math.max(rows.length - WINDOW_ROWS, 0), end: rows.length };

  const { from, to } = span;
  const start = rows.filter((row) => String(row.get("time")) < from).length;
  const end = to ? rows.filter((row) => String(row.get("time")) <= to).length : rows.length;
  return { rows, start, end };
}

/**
 * @param {Message[]} rows
 * @param {number} start
 * @param {number} end
 * @returns {Span}
 */
function spanOf(rows, start, end) {
  const from = String(rows[Math.max(start, 0)]?.get("time") ?? "");
  return end < rows.length ? { from, to: String(rows[end - 1]?.get("time") ?? from) } : { from };
}
