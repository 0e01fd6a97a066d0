// The rooms for members: the backend adds each viewer to them, and notifies those who are away.

import { setTimeout as sleep } from "node:timers/promises";

/**
 * @import { Api } from "./api.js"
 * @import { FeedEvent } from "./record.js"
 */

/** All messages of this time make one notification. */
const DIGEST_MS = 3000;

export class Members {
  /** The viewers whom this process has added. Their reconnects need no call. */
  added = new Set();

  /**
   * The rooms with messages since the last digest.
   * @type {Set<string>}
   */
  active = new Set();

  /**
   * @param {Api} api
   * @param {string[]} rooms
   */
  constructor(api, rooms) {
    this.api = api;
    this.rooms = rooms;
  }

  /**
   * @param {string} account
   * @param {string} nick
   */
  async add(account, nick) {
    if (this.added.has(account)) return;

    for (const room of this.rooms) {
      // A new affiliation would lift a ban.
      const affiliations = await this.api.list(`/rooms/${room}/affiliations`);
      if (affiliations.some(({ jid }) => jid === account)) continue;

      await this.api.call("PUT", `/rooms/${room}/affiliations/${account}`, { affiliation: "member", nick });
    }
    this.added.add(account);
  }

  /** @param {FeedEvent} event */
  onEvent({ type, room = "", data }) {
    if (type === "message.sent" && data.content_kind === "text" && this.rooms.includes(room)) this.active.add(room);
  }

  /** @param {AbortSignal} stop */
  async sendDigests(stop) {
    while (!stop.aborted) {
      for (const room of [...this.active]) {
        this.active.delete(room);
        await this.notifyAll(room).catch((error) => console.error(`live-chat: cannot list the members of ${room}: ${error}`));
      }
      await sleep(DIGEST_MS);
    }
  }

  /** @param {string} room */
  async notifyAll(room) {
    const affiliations = await this.api.list(`/rooms/${room}/affiliations`);
    for (const { jid } of affiliations.filter(({ affiliation }) => affiliation !== "outcast")) {
      await this.notifyIfAway(jid, room).catch((error) => console.error(`live-chat: cannot notify ${jid}: ${error}`));
    }
  }

  /**
   * @param {string} account
   * @param {string} room
   */
  async notifyIfAway(account, room) {
    // Null means unknown. A needless notification is better than a missing one.
    const sessions = await this.api.list("/sessions", { account, parked: "true" });
    if (sessions.some(({ parked }) => parked === false)) return;

    const { conversations } = await this.api.get(`/accounts/${account}/conversations`, { rooms: room });
    const [{ count, exact, error }] = conversations;
    if (error) throw new Error(`${room} has no count: ${error}`);

    // Your application sends a push or a mail here.
    if (count > 0) console.log(`To ${account}: ${count}${exact ? "" : "+"} unread in ${room}`);
  }
}
