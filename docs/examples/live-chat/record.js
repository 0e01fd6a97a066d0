// The backend's own record of a room's messages, kept from the feed of events.

import { existsSync, readFileSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * @typedef {{id: string, nick?: string, body?: string}} Message
 * @typedef {{type: string, room?: string, data: Message}} FeedEvent
 * @typedef {{cursor?: string, messages: Message[]}} State
 */

/** How long a node holds a call while there are no events. */
const WAIT_SECONDS = 10;

/** A node that loses power closes no connection, so each call needs a timeout. */
const TIMEOUT_MS = (WAIT_SECONDS + 5) * 1000;

const RETRY_MS = 500;

/** After these events, the feed alone does not tell the room's state. */
const GAPS = ["events.lost", "events.reset", "events.changed"];

export class ChatRecord {
  /** @param {{file: string, room: string, apis: string[], token: string}} options */
  constructor(options) {
    this.options = options;
    /** @type {State} */
    this.state = existsSync(options.file) ? JSON.parse(readFileSync(options.file, "utf8")) : { messages: [] };
    this.calls = 0;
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
    const { cursor, messages } = this.state;
    /** @type {{events: FeedEvent[], next: string}} */
    const page = await this.get("/events", cursor ? { after: cursor, wait: `${WAIT_SECONDS}` } : { after: "now" });

    // The list is read after the cursor, so no message falls between the two.
    if (!cursor || page.events.some((event) => GAPS.includes(event.type))) {
      return { cursor: page.next, messages: await this.list() };
    }

    const events = page.events.filter((event) => event.room === this.options.room);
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
    const messages = [];
    /** @type {Record<string, string>} */
    let query = {};
    for (;;) {
      /** @type {{messages: Message[], next: string | null}} */
      const page = await this.get(`/rooms/${this.options.room}/messages`, query);
      messages.push(...page.messages.filter((message) => message.body));
      if (!page.next) return messages;
      query = { after: page.next };
    }
  }

  /**
   * Calls the nodes in turn, until one answers. A cursor is valid at all of them.
   * @param {string} path
   * @param {Record<string, string>} query
   */
  async get(path, query) {
    const { apis, token } = this.options;
    const failures = [];
    while (failures.length < apis.length) {
      const api = apis[this.calls++ % apis.length];
      try {
        const response = await fetch(`${api}${path}?${new URLSearchParams(query)}`, {
          headers: { authorization: `Bearer ${token}` },
          signal: AbortSignal.timeout(TIMEOUT_MS),
        });
        if (response.ok) return await response.json();
        failures.push(`${api}: ${await response.text()}`);
      } catch (error) {
        failures.push(`${api}: ${error}`);
      }
    }
    throw new Error(failures.join("; "));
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
