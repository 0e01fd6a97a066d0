// The backend's own record of a room's messages, kept from the feed of events.

import { existsSync, readFileSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * @import { Api } from "./api.js"
 * @typedef {{id: string, nick?: string, body?: string, content_kind?: string}} Message
 * @typedef {{type: string, room?: string, data: Message}} FeedEvent
 * @typedef {{cursor?: string, messages: Message[]}} State
 */

/** How long a node holds a call while there are no events. */
const WAIT_SECONDS = 10;

const RETRY_MS = 500;

/** After these events, the feed alone does not tell the room's state. */
const GAPS = ["events.lost", "events.reset", "events.changed"];

export class ChatRecord {
  /** @param {{file: string, room: string, api: Api, onEvent: (event: FeedEvent) => void}} options */
  constructor(options) {
    this.options = options;
    /** @type {State} */
    this.state = existsSync(options.file) ? JSON.parse(readFileSync(options.file, "utf8")) : { messages: [] };
  }

  /**
   * Reads the feed. A failed step has changed nothing, so it can be repeated.
   * @param {AbortSignal} stop
   */
  async follow(stop) {
    while (!stop.aborted) {
      try {
        await this.save(await this.nextState());
      } catch (error) {
        if (stop.aborted) return;
        console.error(`live-chat: cannot update the record, and will retry: ${error}`);
        await sleep(RETRY_MS);
      }
    }
  }

  /** @returns {Promise<State>} */
  async nextState() {
    const { api, room, onEvent } = this.options;
    const { cursor, messages } = this.state;
    /** @type {{events: FeedEvent[], next: string}} */
    const page = await api.get("/events", cursor ? { after: cursor, wait: `${WAIT_SECONDS}` } : { after: "now" });
    page.events.forEach(onEvent);

    // The list is read after the cursor, so no message falls between the two.
    if (!cursor || page.events.some((event) => GAPS.includes(event.type))) {
      return { cursor: page.next, messages: await this.list() };
    }

    const events = page.events.filter((event) => event.room === room);
    return { cursor: page.next, messages: events.reduce(apply, messages) };
  }

  /**
   * One rename stores the messages and the cursor, so a crash keeps both or neither. In a database, use one transaction.
   * @param {State} state
   */
  async save(state) {
    const { file } = this.options;
    await writeFile(`${file}.new`, JSON.stringify(state, null, 2), { flush: true });
    await rename(`${file}.new`, file);
    this.state = state;
  }

  /** Reads the room's whole archive. */
  async list() {
    /** @type {Message[]} */
    const messages = await this.options.api.list(`/rooms/${this.options.room}/messages`);
    return messages.filter((message) => message.body);
  }
}

/**
 * @param {Message[]} messages
 * @param {FeedEvent} event
 */
function apply(messages, { type, data }) {
  if (type === "message.retracted") return messages.filter((message) => message.id !== data.id);

  // Reactions and erased messages have no body.
  if (type !== "message.sent" || !data.body) return messages;

  // The feed repeats nothing, but a list can be ahead of the cursor.
  return messages.some((message) => message.id === data.id) ? messages : [...messages, data];
}
