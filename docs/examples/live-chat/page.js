// A viewer's chat. xmpp.js reconnects and resumes the session; this script points it to the next node.

/** @import { Element as Stanza } from "@xmpp/xml" */

/** @type {typeof import("@xmpp/client")} */
const { client, xml, jid } = Reflect.get(window, "XMPP");

const MUC = "http://jabber.org/protocol/muc";

/** A node that is silent for this long counts as dead. */
const TIMEOUT_MS = 10_000;

const RETRY_MS = 1000;

/** The log drops older lines, so that a long show does not fill the memory. */
const LINES_MAX = 200;

/** @param {string} id */
const element = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {string} id */
const input = (id) => /** @type {HTMLInputElement} */ (element(id));

/** @returns {Promise<{room: string, websockets: string[], recorded: number}>} */
const fetchSite = async () => (await fetch("site")).json();

const { room, websockets } = await fetchSite();

/** The index of the current node. `?node=2` chooses the first one to try. */
let node = Number(new URLSearchParams(location.search).get("node")) - 1;
if (!websockets[node]) node = Math.floor(Math.random() * websockets.length);

let nick = "";
let isConnected = false;
let isJoined = false;
let loginTimer = 0;

/**
 * What the viewer has written while the page was not in the room.
 * @type {string[]}
 */
const unsent = [];

/**
 * The texts of the sent messages that the room has not answered, by id.
 * @type {Map<string, string>}
 */
const pending = new Map();

const userAgent = xml("user-agent", { id: crypto.randomUUID() });
const xmpp = client({
  service: websockets[node],
  domain: "localhost",
  // xmpp.js calls this for every connection. A resumption needs a valid token, too.
  credentials: async (authenticate) => {
    const response = await fetch(`login?${new URLSearchParams({ name: nick })}`, { method: "POST" });
    await authenticate(await response.json(), "PLAIN", userAgent);
  },
});

// The published types lack the events and timers of stream management.
const session = /** @type {typeof xmpp.streamManagement & import("node:events")} */ (xmpp.streamManagement);
Object.assign(session, { timeout: TIMEOUT_MS, requestAckInterval: TIMEOUT_MS });

function join() {
  xmpp.send(xml("presence", { to: `${room}/${nick}` }, xml("x", MUC))).catch(console.warn);
}

function connected() {
  clearTimeout(loginTimer);
  isConnected = true;
  if (!isJoined) join();
  update();
}

/** Shows the connection's state, and sends what has waited for it. */
function update() {
  const isReady = isConnected && isJoined;
  const problem = isConnected ? "Not in the room" : "Connecting…";
  element("status").textContent = isReady ? `${nick} on node ${node + 1}` : problem;
  element("status").classList.toggle("online", isReady);
  if (!isReady) return;

  for (const text of unsent.splice(0)) {
    const id = crypto.randomUUID();
    const message = xml("message", { to: room, type: "groupchat", id }, xml("body", {}, text));
    pending.set(id, text);
    xmpp.send(message).catch(() => unconfirmed(id));
  }
}

/** @param {string} text */
function notify(text) {
  const notice = element("notice");
  notice.append(notice.hasChildNodes() ? `\n${text}` : text);
}

/**
 * The message may still take effect, so an automatic retry could duplicate it.
 * @param {string} id
 */
function unconfirmed(id) {
  if (pending.has(id)) notify(`“${pending.get(id)}” was not confirmed. Send it again if it does not appear.`);
  pending.delete(id);
}

/** @param {Stanza} stanza */
function onError(stanza) {
  const error = stanza.getChild("error");
  if (error?.attrs.type !== "wait") notify(error?.getChildText("text") ?? "The room has refused that.");
  else if (stanza.is("message")) unconfirmed(stanza.attrs.id);
  else setTimeout(() => isConnected && !isJoined && join(), RETRY_MS * (1 + Math.random()));
}

/** @param {Stanza} presence */
function onPresence(presence) {
  const codes = presence.getChild("x", `${MUC}#user`)?.getChildren("status").map((status) => status.attrs.code);
  // XEP-0045: 110 marks the viewer's own presence, and 333 a removal for technical reasons.
  if (!codes?.includes("110")) return;
  if (codes.includes("333")) join();

  isJoined = presence.attrs.type !== "unavailable";
  update();
}

/** @param {Stanza} message */
function onMessage(message) {
  const sender = jid(message.attrs.from).resource;
  const retraction = message.getChild("retract", "urn:xmpp:message-retract:1");
  if (retraction) {
    const line = document.getElementById(`message-${retraction.attrs.id}`);
    if (!sender || line?.dataset.sender === sender) line?.remove();
    return;
  }

  // After a new login, the room's history repeats messages.
  const id = `message-${message.getChildren("stanza-id").find((child) => child.attrs.by === room)?.attrs.id}`;
  const body = message.getChildText("body");
  if (body && !document.getElementById(id)) show({ id, sender, body });
}

/** @param {{id: string, sender: string, body: string}} message */
function show({ id, sender, body }) {
  const name = document.createElement("b");
  name.textContent = sender;
  name.classList.toggle("own", sender === nick);

  const line = document.createElement("p");
  line.id = id;
  line.dataset.sender = sender;
  line.append(name, " ", body);

  const log = element("log");
  const isNearEnd = log.scrollHeight - log.scrollTop < 1.5 * log.clientHeight;
  log.append(line);
  if (log.childElementCount > LINES_MAX) log.firstElementChild?.remove();
  if (isNearEnd) log.scrollTop = log.scrollHeight;
}

// xmpp.js reconnects only after a closed socket, not after a login that fails or hangs.
xmpp.on("connecting", () => {
  clearTimeout(loginTimer);
  loginTimer = window.setTimeout(() => xmpp.socket?.end(), TIMEOUT_MS);
});

xmpp.on("disconnect", () => {
  isConnected = false;
  node = (node + 1) % websockets.length;
  xmpp.options.service = websockets[node];
  update();
});

// A new session has to join the room. A resumed one is still in it.
xmpp.on("online", () => {
  isJoined = false;
  connected();
});
session.on("resumed", connected);
session.on("fail", (stanza) => stanza.is("message") && unconfirmed(stanza.attrs.id));

xmpp.on("error", console.warn);
xmpp.on("stanza", (stanza) => {
  if (stanza.attrs.from?.split("/")[0] !== room) return;

  if (stanza.attrs.type === "error") onError(stanza);
  else if (stanza.is("presence")) onPresence(stanza);
  else if (stanza.attrs.type === "groupchat") onMessage(stanza);

  pending.delete(stanza.attrs.id);
});

element("login").addEventListener("submit", (event) => {
  event.preventDefault();
  nick = input("name").value.toLowerCase();
  element("login").hidden = true;
  element("compose").hidden = false;
  input("text").focus();

  update();
  xmpp.start().catch(console.warn);
});

element("compose").addEventListener("submit", (event) => {
  event.preventDefault();
  unsent.push(input("text").value);
  input("text").value = "";
  element("notice").replaceChildren();
  update();
});

element("login").hidden = false;
input("name").focus();

setInterval(async () => {
  const site = await fetchSite().catch(() => undefined);
  element("recorded").textContent = `${site?.recorded ?? "unknown"}`;
}, 1000);
