// The dialog that searches the open chat, or all chats, at the server (XEP-0431).

import { idOf, readArchive, timeOf } from "./archive.js";
import { archiveKey, reasonOf } from "./common.js";
import { fetchAround } from "./history.js";
import { lineWithId } from "./references.js";
import { showMessage } from "./scrolling.js";

const FULL_TEXT = "{urn:xmpp:fulltext:0}fulltext";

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

  /**
   * @param {Client} client
   * @param {string} words
   * @param {SearchSource[]} sources
   */
  constructor(client, words, sources) {
    this.client = client;
    this.words = words;
    this.cursors = sources.map((source) => ({ source, before: "", isComplete: false, hits: /** @type {Hit[]} */ ([]) }));
  }

  /** @param {AbortSignal} signal */
  async next(signal) {
    // An account can run only one search at a time. A page may be empty although the archive goes on.
    for (const cursor of this.cursors) {
      while (!cursor.hits.length && !cursor.isComplete && !signal.aborted) await this.read(cursor);
    }

    const newest = this.cursors.filter(({ hits }) => hits.length).sort((a, b) => +b.hits[0].time - +a.hits[0].time);
    return newest.at(0)?.hits.shift();
  }

  hasMore() {
    return this.cursors.some(({ hits, isComplete }) => hits.length || !isComplete);
  }

  /** @param {Search["cursors"][number]} cursor */
  async read(cursor) {
    const { name, room, peer } = cursor.source;
    const query = { room, fields: { [FULL_TEXT]: this.words, with: peer }, paging: { max: PAGE_HITS, before: cursor.before } };

    try {
      // Another server may ignore the field, and so answer with every message.
      if (room && !(await this.client.api.disco.supports("urn:xmpp:fulltext:0", room))) {
        return this.giveUp(cursor, `${name} has no archive that can be searched.`);
      }

      const page = await readArchive(this.client, query);
      cursor.hits = page.stanzas.map((stanza) => hitOf(this.client, stanza, room)).reverse();
      cursor.before = page.first ?? "";
      cursor.isComplete = page.isComplete || !page.first;
    } catch (error) {
      this.giveUp(cursor, `${name}: ${reasonOf(error)}`);
    }
  }

  /**
   * @param {Search["cursors"][number]} cursor
   * @param {string} problem
   */
  giveUp(cursor, problem) {
    cursor.isComplete = true;
    this.problems.push(problem);
  }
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

    const search = new Search(this.client, words, this.sources());
    this.more.onclick = () => this.addHits(search);
    this.addHits(search);
  }

  /** @returns {SearchSource[]} */
  sources() {
    /** @param {Chat} chat */
    const sourceOf = (chat) => ({ name: chat.getDisplayName(), [chat.occupants ? "room" : "peer"]: chat.get("jid") });
    if (this.chat && !this.everywhere.checked) return [sourceOf(this.chat)];

    const rooms = this.client.state.chatboxes.filter((chat) => chat.occupants && !chat.get("closed"));
    return [{ name: "Direct chats" }, ...rooms.map(sourceOf)];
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
