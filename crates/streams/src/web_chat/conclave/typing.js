// Lets the user type on while the page reconnects. A line that is finished meanwhile shows at once, and leaves later.

import { sleep } from "./common.js";

/** How often a waiting line looks whether the page is back. */
const POLL_SECONDS = 0.1;

/** The pause before a join that the server has refused for now. */
const REJOIN_SECONDS = 2;

/** Converse's commands, and ours. A path such as /etc/hosts is none. */
const COMMAND = /^\/(?!me\s)[a-z]+(\s|$)/i;

export const PATCHES = [noteOutages, keepViews, retryJoins, holdLines, takeLinesAtOnce];

let isReconnecting = false;

/** @type {WeakSet<Chat>} The rooms that have removed or refused the user. */
const refusingRooms = new WeakSet();

/** @param {Client} client */
function noteOutages({ api, exports }) {
  /** @param {boolean} value */
  function setReconnecting(value) {
    isReconnecting = value;
    document.getElementById("conclave-outage")?.toggleAttribute("hidden", !value);
  }

  api.listen.on("beforeTearDown", () => setReconnecting(Boolean(api.connection.get()?.reconnecting)));
  api.listen.on("reconnected", () => setReconnecting(false));

  const { prototype } = exports.MUC;
  const { join, setDisconnectionState } = prototype;

  prototype.setDisconnectionState = function (...details) {
    refusingRooms.add(this);
    setDisconnectionState.apply(this, details);
  };

  prototype.join = function (...details) {
    refusingRooms.delete(this);
    return join.apply(this, details);
  };
}

/** @param {Api} api @param {Chat} chat */
function cannotSend(api, chat) {
  return isReconnecting || !api.connection.authenticated() || isRejoining(chat);
}

/** @param {Chat} chat */
function isRejoining(chat) {
  const { DISCONNECTED, CONNECTING } = converse.ROOMSTATUS;
  const status = chat.session?.get("connection_status");
  return (status === DISCONNECTED || status === CONNECTING) && !refusingRooms.has(chat);
}

/**
 * Converse would put a spinner in the place of a room, and the login form in that of the lists. The text box would go too.
 * @param {Client} client
 */
function keepViews({ api }) {
  const { registry } = api.elements;

  for (const { prototype } of [registry["converse-muc"], registry["converse-muc-bottom-panel"]]) {
    prototype.shouldUpdate = function () {
      return !(this.model && isRejoining(this.model) && this.querySelector(".chat-textarea"));
    };
  }

  registry["converse-controlbox"].prototype.shouldUpdate = function () {
    return !(this.querySelector("converse-user-profile") && !this.model?.get("connected"));
  };
}

/**
 * Converse waits for ever after an error of the type `wait`, which a room gives during a long failover.
 * @param {Client} client
 */
function retryJoins({ api, exports }) {
  const { prototype } = exports.MUC;
  const { onErrorPresence } = prototype;

  prototype.onErrorPresence = async function (presence) {
    if (!presence.querySelector("error[type=wait]")) return onErrorPresence.call(this, presence);

    await sleep(REJOIN_SECONDS);
    if (this.collection && isRejoining(this) && api.connection.authenticated()) this.join();
  };
}

/**
 * Converse would write into a stream that is closed, or has not logged in yet.
 * @param {Client} client
 */
function holdLines({ api, exports }) {
  /** @type {WeakSet<Message>} An edit or a retraction of these would overtake them. */
  const heldLines = new WeakSet();

  /** @param {Chat} chat @param {Message} message */
  async function hold(chat, message) {
    const editable = message.get("editable");
    heldLines.add(message);
    message.set({ editable: false });

    while (cannotSend(api, chat)) await sleep(POLL_SECONDS);
    heldLines.delete(message);
    message.set({ editable });
  }

  for (const { prototype } of [exports.Message, exports.MUCMessage]) {
    const { mayBeRetracted } = prototype;

    prototype.mayBeRetracted = function () {
      return !heldLines.has(this) && mayBeRetracted.call(this);
    };
  }

  /** @type {WeakMap<Chat, Promise<unknown>>} */
  const lastLines = new WeakMap();

  for (const { prototype } of [exports.ChatBox, exports.MUC, exports.MUCOccupant]) {
    const { createMessageStanza, setChatState } = prototype;

    prototype.createMessageStanza = function (message) {
      const turn = Promise.allSettled([lastLines.get(this), cannotSend(api, this) && hold(this, message)]);
      const line = turn.then(async () => {
        if (cannotSend(api, this)) await hold(this, message);
        return createMessageStanza.call(this, message);
      });

      lastLines.set(this, line);
      return line;
    };

    prototype.setChatState = function (...details) {
      return cannotSend(api, this) ? this : setChatState.apply(this, details);
    };
  }

  const { prototype } = exports.MUC;
  const { canPostMessages } = prototype;

  prototype.canPostMessages = function () {
    return isRejoining(this) || canPostMessages.call(this);
  };
}

/**
 * Converse disables the text box until a line has left, and then empties it. That drops what is typed in between.
 * @param {Client} client
 */
function takeLinesAtOnce({ api }) {
  const { prototype } = api.elements.registry["converse-message-form"];
  const { onFormSubmitted } = prototype;

  prototype.onFormSubmitted = async function (event) {
    const box = /** @type {HTMLTextAreaElement} */ (this.querySelector(".chat-textarea"));
    const hint = /** @type {HTMLInputElement} */ (this.querySelector(".spoiler-hint"));
    const chat = this.model;
    const body = box.value.trim();

    event?.preventDefault?.();
    if (COMMAND.test(body)) return cannotSend(api, chat) ? undefined : onFormSubmitted.call(this, event);
    if (!body) return;

    const spoiler_hint = chat.get("composing_spoiler") ? hint.value : undefined;
    hint.value = "";
    setDraft(chat, box, "");
    chat.setChatState("active", { silent: true });
    chat.ui.set({ scrolled: false });
    box.focus();

    const message = await chat.sendMessage({ body, spoiler_hint });
    if (!message) return setDraft(chat, box, `${body} ${box.value}`.trim());

    // The row of a refused line keeps its text too, so the line need not displace a newer draft.
    let isReplaced = false;
    message.once("change:edited change:retracted", () => (isReplaced = true));
    message.once("change:error_condition", () => isReplaced || box.value || setDraft(chat, box, body));
  };

  // The page reloads if the session has ended.
  api.listen.on("beforeTearDown", () => {
    for (const box of document.querySelectorAll(".chat-textarea")) box.dispatchEvent(new Event("change"));
  });
}

/**
 * @param {Chat} chat
 * @param {HTMLTextAreaElement} box
 * @param {string} draft
 */
function setDraft(chat, box, draft) {
  box.value = draft;
  box.style.height = "auto";
  chat.save({ draft });
}
