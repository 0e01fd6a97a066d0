// The dialog that searches the open chat, or all chats, at the server.

import { idOf, readArchive, timeOf } from "./archive.js";
import { archiveKey, reasonOf } from "./common.js";
import { fetchAround } from "./history.js";
import { lineWithId } from "./references.js";
import { showMessage } from "./scrolling.js";

const FULL_TEXT = "{urn:xmpp:fulltext:0}fulltext";

const ROOM_SEARCH = "urn:conclave:search:1";

/** How many rooms the server searches with one request. */
const ROOMS_MAX = 250;

/** How many hits the dialog adds at a time. */
const PAGE_HITS = 20;

export const PATCHES = [offerSearch];

/** @param {Client} client */
function offerSearch(client) {
  const { api } = client;
  const dialog = new SearchDialog(client);

  api.listen.on("getHeadingButtons", (/** @type {{ model: Chat }} */ { model }, /** @type {object[]} */ buttons) => {
    const handler = () => dialog.open(model, "");
    const look = { a_class: "conclave-search", icon_class: "fa-search", i18n_title: "Search", standalone: true };
    return [{ name: "search", handler, ...look }, ...buttons];
  });

  api.listen.on("parseMessageForCommands", (/** @type {{ model: Chat, text: string }} */ { model, text }, isHandled) => {
    const command = text.match(/^\/search\b(.*)$/s);
    if (command) dialog.open(model.collection?.chatroom ?? model, command[1].trim());
    return Boolean(command) || isHandled;
  });
}

/** The hits of several archives, from the newest on. */
class Search {
  /** @type {string[]} Why archives could not be searched. */
  problems = [];

  /** @type {(ArchiveCursor | RoomsCursor)[]} */
  cursors = [];

  /**
   * @param {Client} client
   * @param {string} words
   * @param {SearchScope} scope
   */
  constructor(client, words, { archive, rooms }) {
    this.client = client;
    this.words = words;

    this.readAlone(archive);
    for (let start = 0; start < rooms.length; start += ROOMS_MAX) {
      this.cursors.push(new RoomsCursor(this, rooms.slice(start, start + ROOMS_MAX)));
    }
  }

  /** @param {SearchSource} source */
  readAlone(source) {
    this.cursors.push(new ArchiveCursor(this, source));
  }

  /** @param {AbortSignal} signal */
  async next(signal) {
    // An account can run only one search at a time. A page may be empty although the archive goes on. A read may add cursors.
    for (const cursor of this.cursors) {
      while (!cursor.hits.length && !cursor.isComplete && !signal.aborted) await cursor.read();
    }

    const newest = this.cursors.filter(({ hits }) => hits.length).sort((a, b) => +b.hits[0].time - +a.hits[0].time);
    return newest.at(0)?.hits.shift();
  }

  hasMore() {
    return this.cursors.some(({ hits, isComplete }) => hits.length || !isComplete);
  }
}

/** Pages back through one archive, with its own queries. */
class ArchiveCursor {
  /** @type {Hit[]} */
  hits = [];
  isComplete = false;

  /**
   * @param {Search} search
   * @param {SearchSource} source
   */
  constructor(search, source) {
    this.search = search;
    this.source = source;
    this.before = source.before ?? "";
  }

  async read() {
    const { client, words } = this.search;
    const { name, room, peer } = this.source;
    const query = { room, fields: { [FULL_TEXT]: words, with: peer }, paging: { max: PAGE_HITS, before: this.before } };

    try {
      // Another server may ignore the field, and so answer with every message.
      if (room && !(await client.api.disco.supports("urn:xmpp:fulltext:0", room))) {
        return this.giveUp(`${name} has no archive that can be searched.`);
      }

      const page = await readArchive(client, query);
      this.hits = page.stanzas.map((stanza) => hitOf(client, stanza, room)).reverse();
      this.before = page.first ?? "";
      this.isComplete = page.isComplete || !page.first;
    } catch (error) {
      this.giveUp(`${name}: ${reasonOf(error)}`);
    }
  }

  /** @param {string} problem */
  giveUp(problem) {
    this.isComplete = true;
    this.search.problems.push(problem);
  }
}

/** Pages back through many rooms, with one request for each page. */
class RoomsCursor {
  /** @type {Hit[]} */
  hits = [];

  /**
   * @param {Search} search
   * @param {SearchSource[]} rooms
   */
  constructor(search, rooms) {
    this.search = search;
    /** The rooms that have more to search. */
    this.rooms = rooms;
  }

  get isComplete() {
    return !this.rooms.length;
  }

  async read() {
    const { client, words } = this.search;
    const asked = this.rooms;
    this.rooms = [];

    const iq = converse.env.$iq({ type: "get" }).c("search", { xmlns: ROOM_SEARCH, words, max: PAGE_HITS });
    for (const { room, before } of asked) iq.c("room", { jid: room, before }).up();

    try {
      this.take(await client.api.sendIQ(iq), asked);
    } catch (error) {
      // The rooms' own queries work for a guest too, and for an account that has used up its lists of this minute.
      const isRefused = error instanceof Element;
      if (isRefused) asked.forEach((source) => this.search.readAlone(source));
      else this.search.problems.push(`Rooms: ${reasonOf(error)}`);
    }
  }

  /**
   * @param {Element} reply
   * @param {SearchSource[]} asked
   */
  take(reply, asked) {
    const names = new Map(asked.map(({ room, name }) => [room, name]));
    this.hits = [...reply.querySelectorAll("search > hit")].map((hit) => roomHitOf(hit, names));

    for (const row of reply.querySelectorAll("search > room")) {
      const room = row.getAttribute("jid") ?? "";
      const source = { name: names.get(room) ?? room, room, before: row.getAttribute("before") ?? undefined };

      // The room's own query reaches another server, retries after a timeout, or gets the reason for a refusal.
      if (row.hasAttribute("error")) this.search.readAlone(source);
      else this.rooms.push(source);
    }
  }
}

/**
 * @param {Element} hit
 * @param {Map<string | undefined, string>} names The names of the rooms.
 * @returns {Hit}
 */
function roomHitOf(hit, names) {
  const chat = hit.getAttribute("room") ?? "";
  const chatName = names.get(chat) ?? chat;

  return {
    chat,
    chatName,
    isInRoom: true,
    author: hit.getAttribute("nick") ?? chatName,
    text: hit.textContent ?? "",
    time: new Date(hit.getAttribute("time") ?? 0),
    id: hit.id,
  };
}

/**
 * @param {Client} client
 * @param {Element} stanza
 * @param {string | undefined} room
 * @returns {Hit}
 */
function hitOf({ api, state }, stanza, room) {
  const { getBareJidFromJid, getResourceFromJid } = converse.env.Strophe;
  const message = /** @type {Element} */ (stanza.querySelector("forwarded > message"));
  const from = message.getAttribute("from");
  const isOwn = getBareJidFromJid(from) === api.connection.get().authzid;

  const chat = room ?? getBareJidFromJid(isOwn ? message.getAttribute("to") : from) ?? "";
  const chatName = (state.chatboxes.get(chat) ?? state.roster.get(chat))?.getDisplayName() ?? chat;
  const directAuthor = isOwn ? state.profile.getDisplayName() : chatName;

  return {
    chat,
    chatName,
    isInRoom: Boolean(room),
    author: room ? (getResourceFromJid(from) ?? chatName) : directAuthor,
    text: message.querySelector(":scope > body, :scope > subject")?.textContent ?? "",
    time: timeOf(stanza),
    id: idOf(stanza),
    messageId: message.querySelector(":scope > replace")?.id ?? message.id,
  };
}

class SearchDialog {
  dialog = /** @type {HTMLDialogElement} */ (byId("search"));
  words = /** @type {HTMLInputElement} */ (byId("search-words"));
  everywhere = /** @type {HTMLInputElement} */ (byId("search-everywhere"));
  hits = byId("search-hits");
  status = byId("search-status");
  more = byId("search-more");

  /** Ends the search that is running. */
  running = new AbortController();

  /** @type {Chat | undefined} */
  chat;

  /** @param {Client} client */
  constructor(client) {
    this.client = client;

    byId("search-form").addEventListener("submit", (event) => {
      event.preventDefault();
      this.start();
    });
    this.everywhere.addEventListener("change", () => this.start());
    byId("search-close").addEventListener("click", () => this.dialog.close());
    this.dialog.addEventListener("close", () => this.running.abort());
  }

  /**
   * @param {Chat} chat
   * @param {string} words Without any, the last search stays, so that the user can go on to its next hit.
   */
  open(chat, words) {
    const isOtherChat = chat !== this.chat && !this.everywhere.checked;
    const isUnfinished = this.hits.ariaBusy === "true";
    this.chat = chat;
    if (words) this.words.value = words;

    this.dialog.showModal();
    this.words.select();
    if (words || isOtherChat || isUnfinished) this.start();
  }

  start() {
    this.running.abort();
    this.hits.replaceChildren();
    this.status.textContent = "";
    this.more.hidden = true;

    const words = this.words.value.trim();
    if (!words) return;

    const search = new Search(this.client, words, this.scope());
    this.more.onclick = () => this.addHits(search);
    this.addHits(search);
  }

  /** @returns {SearchScope} */
  scope() {
    /** @param {Chat} chat */
    const sourceOf = (chat) => ({ name: chat.getDisplayName(), [chat.occupants ? "room" : "peer"]: chat.get("jid") });
    if (this.chat && !this.everywhere.checked) return { archive: sourceOf(this.chat), rooms: [] };

    const rooms = this.client.state.chatboxes.filter((chat) => chat.occupants && !chat.get("closed"));
    return { archive: { name: "Direct chats" }, rooms: rooms.map(sourceOf) };
  }

  /** @param {Search} search */
  async addHits(search) {
    this.running = new AbortController();
    const { signal } = this.running;
    this.status.textContent = "Searching…";
    this.hits.ariaBusy = "true";
    this.more.hidden = true;

    for (let count = 0; count < PAGE_HITS && search.hasMore(); count++) {
      const hit = await search.next(signal);
      if (signal.aborted) return;
      if (hit) this.hits.append(this.rowOf(hit));
    }

    const outcome = this.hits.childElementCount || search.problems.length ? [] : ["No message has these words."];
    this.status.textContent = [...outcome, ...search.problems].join("\n");
    this.hits.ariaBusy = "false";
    this.more.hidden = !search.hasMore();
  }

  /** @param {Hit} hit */
  rowOf(hit) {
    const time = hit.time.toLocaleString([], { dateStyle: "medium", timeStyle: "short" });
    const place = hit.author === hit.chatName ? [] : [hit.chatName];

    const source = document.createElement("small");
    source.textContent = [hit.author, ...place, time].join(" · ");

    const text = document.createElement("span");
    text.dir = "auto";
    text.textContent = hit.text;

    const button = document.createElement("button");
    button.append(source, text);
    button.addEventListener("click", () => this.goTo(hit).catch((error) => (this.status.textContent = reasonOf(error))));

    const row = document.createElement("li");
    row.append(button);
    return row;
  }

  /** @param {Hit} hit */
  async goTo(hit) {
    const { client } = this;
    const chat = await client.api[hit.isInRoom ? "rooms" : "chats"].open(hit.chat, {}, true);
    await chat.messages.fetched;

    // The user's own direct messages have no archive's id, and a corrected direct message has only that of its last version.
    const byMessageId = () => (hit.isInRoom ? undefined : chat.messages.where({ msgid: hit.messageId }).at(0));
    const find = () => lineWithId(chat, archiveKey(client, chat), hit.id) ?? byMessageId();
    if (!find()) await fetchAround(client, chat, hit.id);

    const line = find();
    if (!line) return void (this.status.textContent = "The history has no row for this hit.");

    this.dialog.close();
    showMessage(chat, line);
  }
}

/** @param {string} name */
function byId(name) {
  return /** @type {HTMLElement} */ (document.getElementById(`conclave-${name}`));
}
