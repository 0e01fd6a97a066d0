// A viewer's chat. xmpp.js reconnects and resumes the session; this script points it to the next node.

import { client, element, TIMEOUT_MS, xml } from "./common.js";
import { Conversations } from "./conversations.js";
import { Room } from "./room.js";

/** @param {string} id */
const input = (id) => /** @type {HTMLInputElement} */ (element(id));

/** @returns {Promise<{titles: Record<string, string>, websockets: string[], recorded: number}>} */
const fetchSite = async () => (await fetch("site")).json();

const { titles, websockets } = await fetchSite();

/** The index of the current node. `?node=2` chooses the first one to try. */
let node = Number(new URLSearchParams(location.search).get("node")) - 1;
if (!websockets[node]) node = Math.floor(Math.random() * websockets.length);

let loginTimer = 0;

const userAgent = xml("user-agent", { id: crypto.randomUUID() });
const xmpp = client({
  service: websockets[node],
  domain: "localhost",
  // xmpp.js calls this for every connection. A resumption needs a valid token, too.
  credentials: async (authenticate) => {
    const response = await fetch(`login?${new URLSearchParams({ name: viewer.nick })}`, { method: "POST" });
    await authenticate(await response.json(), "PLAIN", userAgent);
  },
});

// The published types lack the events and timers of stream management.
const session = /** @type {typeof xmpp.streamManagement & import("node:events")} */ (xmpp.streamManagement);
Object.assign(session, { timeout: TIMEOUT_MS, requestAckInterval: TIMEOUT_MS });

/** @type {import("./common.js").Viewer} */
const viewer = { xmpp, nick: "", isConnected: false };
const conversations = new Conversations(titles, viewer, open);

/**
 * The page joins a room when the viewer first opens it, and stays.
 * @type {Map<string, Room>}
 */
const rooms = new Map();

/** @type {Room} */
let current;

/** @param {string} address */
function open(address) {
  current = rooms.get(address) ?? new Room(address, viewer);
  rooms.set(address, current);
  current.proceed();

  element("title").textContent = titles[address];
  element("log").replaceChildren(current.lines);
  element("log").scrollTop = element("log").scrollHeight;
  conversations.select(address);
  showStatus();
  updateList();
}

function connected() {
  clearTimeout(loginTimer);
  viewer.isConnected = true;
  rooms.forEach((room) => room.proceed());
  showStatus();
  updateList();
}

function showStatus() {
  const isReady = viewer.isConnected && current.isJoined;
  const problem = viewer.isConnected ? "Not in the room" : "Connecting…";
  element("status").textContent = isReady ? `${viewer.nick} on node ${node + 1}` : problem;
  element("status").classList.toggle("online", isReady);
}

function updateList() {
  // Amid the history, a marker would go back behind that of another device.
  const hasRead = !document.hidden && current.hasHistory && current.lastId;
  if (hasRead) conversations.markRead(current.address, current.lastId);

  conversations.refresh();
}

// xmpp.js reconnects only after a closed socket, not after a login that fails or hangs.
xmpp.on("connecting", () => {
  clearTimeout(loginTimer);
  loginTimer = window.setTimeout(() => xmpp.socket?.end(), TIMEOUT_MS);
});

xmpp.on("disconnect", () => {
  viewer.isConnected = false;
  node = (node + 1) % websockets.length;
  xmpp.options.service = websockets[node];
  showStatus();
});

// A new session has to join the rooms. A resumed one is still in them.
xmpp.on("online", () => {
  rooms.forEach((room) => (room.isJoined = false));
  conversations.subscribe();
  connected();
});
session.on("resumed", connected);
session.on("fail", (stanza) => stanza.is("message") && rooms.get(stanza.attrs.to)?.unconfirmed(stanza.attrs.id));

xmpp.on("error", console.warn);
xmpp.on("stanza", (stanza) => {
  const room = rooms.get(stanza.attrs.from?.split("/")[0]);
  if (!room) return;

  room.receive(stanza);
  if (stanza.is("presence")) showStatus();
  else if (room.hasHistory) updateList();
});

element("login").addEventListener("submit", (event) => {
  event.preventDefault();
  viewer.nick = input("name").value.toLowerCase();
  element("login").hidden = true;
  element("compose").hidden = false;
  element("conversations").hidden = false;
  input("text").focus();

  open(Object.keys(titles)[0]);
  document.addEventListener("visibilitychange", updateList);
  xmpp.start().catch(console.warn);
});

element("compose").addEventListener("submit", (event) => {
  event.preventDefault();
  current.say(input("text").value);
  input("text").value = "";
  element("notice").replaceChildren();
});

element("login").hidden = false;
input("name").focus();

setInterval(async () => {
  const site = await fetchSite().catch(() => undefined);
  element("recorded").textContent = `${site?.recorded ?? "unknown"}`;
}, 1000);
