// A room that the viewer has opened: the join, the lines, and the messages on their way.

import { jid, notify, xml } from "./common.js";

/**
 * @import { Element as Stanza } from "@xmpp/xml"
 * @import { Viewer } from "./common.js"
 */

const MUC = "http://jabber.org/protocol/muc";

const RETRY_MS = 1000;

/** The log drops older lines, so that a long show does not fill the memory. */
const LINES_MAX = 200;

export class Room {
  isJoined = false;
  hasHistory = false;
  lines = document.createElement("div");

  /** The stanza id of the newest line. */
  lastId = "";

  /**
   * What the viewer has written while the page was not in the room.
   * @type {string[]}
   */
  unsent = [];

  /**
   * The texts of the sent messages that the room has not answered, by id.
   * @type {Map<string, string>}
   */
  pending = new Map();

  /**
   * @param {string} address
   * @param {Viewer} viewer
   */
  constructor(address, viewer) {
    this.address = address;
    this.viewer = viewer;
  }

  /** Joins, or sends what has waited for the join or the connection. */
  proceed() {
    const { xmpp, nick, isConnected } = this.viewer;
    if (!isConnected) return;

    if (!this.isJoined) {
      this.hasHistory = false;
      xmpp.send(xml("presence", { to: `${this.address}/${nick}` }, xml("x", MUC))).catch(console.warn);
      return;
    }

    for (const text of this.unsent.splice(0)) {
      const id = crypto.randomUUID();
      const content = [xml("body", {}, text), xml("markable", "urn:xmpp:chat-markers:0")];
      this.pending.set(id, text);
      xmpp.send(xml("message", { to: this.address, type: "groupchat", id }, ...content)).catch(() => this.unconfirmed(id));
    }
  }

  /** @param {string} text */
  say(text) {
    this.unsent.push(text);
    if (this.isJoined) this.proceed();
  }

  /**
   * The message may still take effect, so an automatic retry could duplicate it.
   * @param {string} id
   */
  unconfirmed(id) {
    if (this.pending.has(id)) notify(`“${this.pending.get(id)}” was not confirmed. Send it again if it does not appear.`);
    this.pending.delete(id);
  }

  /** @param {Stanza} stanza */
  receive(stanza) {
    if (stanza.attrs.type === "error") this.onError(stanza);
    else if (stanza.is("presence")) this.onPresence(stanza);
    else if (stanza.attrs.type === "groupchat") this.onMessage(stanza);

    this.pending.delete(stanza.attrs.id);
  }

  /** @param {Stanza} stanza */
  onError(stanza) {
    const error = stanza.getChild("error");
    if (error?.attrs.type !== "wait") notify(error?.getChildText("text") ?? "The room has refused that.");
    else if (stanza.is("message")) this.unconfirmed(stanza.attrs.id);
    else setTimeout(() => this.proceed(), RETRY_MS * (1 + Math.random()));
  }

  /** @param {Stanza} presence */
  onPresence(presence) {
    const codes = presence.getChild("x", `${MUC}#user`)?.getChildren("status").map((status) => status.attrs.code);
    // XEP-0045: 110 marks the viewer's own presence, and 333 a removal for technical reasons.
    if (!codes?.includes("110")) return;

    this.isJoined = presence.attrs.type !== "unavailable";
    if (this.isJoined || codes.includes("333")) this.proceed();
  }

  /** @param {Stanza} message */
  onMessage(message) {
    // XEP-0045 §7.2.15: the subject follows the history.
    if (message.getChild("subject")) this.hasHistory = true;

    const sender = jid(message.attrs.from).resource;
    const retraction = message.getChild("retract", "urn:xmpp:message-retract:1");
    if (retraction) {
      const line = this.line(retraction.attrs.id);
      if (!sender || line?.dataset.sender === sender) line?.remove();
      return;
    }

    // After a new login, the room's history repeats messages.
    const id = message.getChildren("stanza-id").find((child) => child.attrs.by === this.address)?.attrs.id;
    const body = message.getChildText("body");
    if (body && !this.line(id)) this.show({ id, sender, body });
  }

  /** @param {string} id */
  line(id) {
    return [...this.lines.querySelectorAll("p")].find((line) => line.dataset.id === id);
  }

  /** @param {{id: string, sender: string, body: string}} message */
  show({ id, sender, body }) {
    const name = document.createElement("b");
    name.textContent = sender;
    name.classList.toggle("own", sender === this.viewer.nick);

    const line = document.createElement("p");
    Object.assign(line.dataset, { id, sender });
    line.append(name, " ", body);

    const log = this.lines.parentElement;
    const isNearEnd = log && log.scrollHeight - log.scrollTop < 1.5 * log.clientHeight;
    this.lines.append(line);
    this.lastId = id;
    if (this.lines.childElementCount > LINES_MAX) this.lines.firstElementChild?.remove();
    if (isNearEnd) log.scrollTop = log.scrollHeight;
  }
}
