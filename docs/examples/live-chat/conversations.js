// The list of conversations. One request gives all badges and previews, also of rooms that the page has not joined.

import { element, TIMEOUT_MS, xml } from "./common.js";

/**
 * @import { Element as Stanza } from "@xmpp/xml"
 * @import { Viewer } from "./common.js"
 */

const UNREAD = "urn:conclave:unread:1";
const ACTIVITY = "urn:xmpp:rai:0";
const MARKERS = "urn:xmpp:mds:displayed:0";
const PUBSUB = "http://jabber.org/protocol/pubsub";
const DISCO = "http://jabber.org/protocol/disco#info";
const CAPS = "http://jabber.org/protocol/caps";

/** With `+notify`, the session hears of new messages, and of what its other devices have read. */
const FEATURES = [CAPS, DISCO, `${ACTIVITY}+notify`, `${MARKERS}+notify`].sort();

/** XEP-0115 §5.1. */
const digest = await crypto.subtle.digest("SHA-1", new TextEncoder().encode(`client/web//<${FEATURES.join("<")}<`));
const FEATURES_HASH = btoa(String.fromCharCode(...new Uint8Array(digest)));

/** XEP-0490 §4.2: the account keeps a marker for each chat, and shows them to nobody else. */
const MARKER_OPTIONS = {
  FORM_TYPE: `${PUBSUB}#publish-options`,
  "pubsub#persist_items": "true",
  "pubsub#max_items": "max",
  "pubsub#send_last_published_item": "never",
  "pubsub#access_model": "whitelist",
};

/** A node gives an account 30 lists a minute. */
const PAUSE_MS = 2500;

/** A failover can lose a notice, so the page also asks without one. */
const POLL_MS = 60_000;

export class Conversations {
  isStale = false;
  isRefreshing = false;

  /**
   * The last line that the viewer has seen in each room.
   * @type {Map<string, {id: string, isPublished: boolean}>}
   */
  markers = new Map();

  /**
   * @param {Record<string, string>} titles by the room's address
   * @param {Viewer} viewer
   * @param {(room: string) => void} open
   */
  constructor(titles, viewer, open) {
    this.viewer = viewer;
    this.rows = new Map(Object.entries(titles).map(([room, title]) => [room, new Row(room, title, open)]));

    viewer.xmpp.iqCallee.get(DISCO, "query", (/** @type {{stanza: Stanza}} */ { stanza }) => this.describe(stanza));
    viewer.xmpp.on("stanza", (stanza) => isNotice(stanza) && this.refresh());
    setInterval(() => this.refresh(), POLL_MS);
  }

  /** Each new session has to ask for the notices. */
  subscribe() {
    const caps = xml("c", { xmlns: CAPS, hash: "sha-1", node: location.origin, ver: FEATURES_HASH });
    this.viewer.xmpp.send(xml("presence", {}, caps)).catch(console.warn);
  }

  /** @param {Stanza} request */
  describe(request) {
    // Notices begin only with this answer, so a message may have come since the first list.
    this.refresh();

    const identity = xml("identity", { category: "client", type: "web" });
    const features = FEATURES.map((feature) => xml("feature", { var: feature }));
    return xml("query", { xmlns: DISCO, node: request.getChild("query")?.attrs.node }, identity, ...features);
  }

  /** @param {string} current */
  select(current) {
    for (const [room, { button }] of this.rows) button.ariaCurrent = String(room === current);
  }

  /**
   * @param {string} room
   * @param {string} id
   */
  markRead(room, id) {
    if (this.markers.get(room)?.id !== id) this.markers.set(room, { id, isPublished: false });
  }

  /** All calls during a request or its pause lead to one more request. */
  async refresh() {
    this.isStale = true;
    if (this.isRefreshing) return;

    this.isRefreshing = true;
    while (this.isStale && this.viewer.isConnected) {
      this.isStale = false;
      try {
        await this.publishMarkers();
        await this.list();
      } catch (error) {
        console.warn(error);
        this.isStale = true;
      }
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
    this.isRefreshing = false;
  }

  async publishMarkers() {
    for (const [room, marker] of this.markers) {
      if (marker.isPublished) continue;

      const displayed = xml("displayed", MARKERS, xml("stanza-id", { xmlns: "urn:xmpp:sid:0", by: room, id: marker.id }));
      const publish = xml("publish", { node: MARKERS }, xml("item", { id: room }, displayed));
      const fields = Object.entries(MARKER_OPTIONS).map(([name, value]) => xml("field", { var: name }, xml("value", {}, value)));
      const options = xml("publish-options", {}, xml("x", { xmlns: "jabber:x:data", type: "submit" }, ...fields));

      await this.request("set", xml("pubsub", PUBSUB, publish, options));
      marker.isPublished = true;
    }
  }

  async list() {
    const rooms = [...this.rows.keys()].map((jid) => xml("room", { jid }));
    const answer = await this.request("get", xml("conversations", UNREAD, ...rooms));

    for (const room of answer.getChild("conversations", UNREAD)?.getChildren("room") ?? []) {
      this.rows.get(room.attrs.jid)?.show(room);
      if (room.attrs.error === "unavailable") this.isStale = true;
    }
  }

  /**
   * @param {"get" | "set"} type
   * @param {Stanza} payload
   */
  request(type, payload) {
    return this.viewer.xmpp.iqCaller.request(xml("iq", { type }, payload), TIMEOUT_MS);
  }
}

/** @param {Stanza} stanza */
function isNotice(stanza) {
  return stanza.getChild("rai", ACTIVITY) || stanza.getChild("event")?.getChild("items")?.attrs.node === MARKERS;
}

class Row {
  button = document.createElement("button");
  badge = document.createElement("span");
  preview = document.createElement("small");

  /**
   * @param {string} room
   * @param {string} title
   * @param {(room: string) => void} open
   */
  constructor(room, title, open) {
    this.badge.className = "badge";
    this.preview.textContent = "Loading…";

    this.button.value = room;
    this.button.append(title, this.badge, this.preview);
    this.button.addEventListener("click", () => open(room));
    element("conversations").append(this.button);
  }

  /** @param {Stanza} room */
  show(room) {
    // A room without a count must not look read.
    const { count = "?", exact, error } = room.attrs;
    this.badge.textContent = exact === "false" ? `${count}+` : count;
    this.badge.hidden = this.badge.textContent === "0";
    this.preview.textContent = error ? `No count: ${error}` : previewOf(room.getChild("last"));
  }
}

/** @param {Stanza | undefined} last */
function previewOf(last) {
  if (!last) return "No messages";

  const text = last.attrs.encrypted ? "An encrypted message" : last.text();
  return last.attrs.nick ? `${last.attrs.nick}: ${text}` : text;
}
