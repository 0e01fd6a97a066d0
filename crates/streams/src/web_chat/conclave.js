// Starts Converse.js 14 with the settings of the page. A plugin mends the faults of that version that a team would meet.
// The types are in converse.d.ts. The slow tests `web_chat::` and `onboarding::` show each fault.

import * as history from "./conclave/history.js";
import * as lists from "./conclave/lists.js";
import * as login from "./conclave/login.js";
import * as logout from "./conclave/logout.js";
import * as menu from "./conclave/menu.js";
import * as nicks from "./conclave/nicks.js";
import * as omemo from "./conclave/omemo.js";
import * as reading from "./conclave/reading.js";
import * as references from "./conclave/references.js";
import * as resumption from "./conclave/resumption.js";
import * as rooms from "./conclave/rooms.js";
import * as scrolling from "./conclave/scrolling.js";
import * as search from "./conclave/search.js";
import * as sending from "./conclave/sending.js";
import * as typing from "./conclave/typing.js";
import * as uploads from "./conclave/uploads.js";

/** After this silence Converse pings the node. Only so does it notice a machine that has lost power. */
const PING_SECONDS = 20;

/** A later patch of a method runs first. So `sending` marks a line before `typing` holds it back. */
const SUBJECTS = [
  resumption,
  typing,
  sending,
  uploads,
  history,
  scrolling,
  references,
  menu,
  search,
  omemo,
  rooms,
  nicks,
  lists,
  login,
  logout,
  reading,
];

converse.plugins.add("conclave", {
  /** @this {{ _converse: Client }} */
  initialize() {
    for (const patch of SUBJECTS.flatMap(({ PATCHES }) => PATCHES)) patch(this._converse);
  },
});

const { domain, roomsDomain, websocketUrl } = document.body.dataset;

converse.initialize({
  whitelisted_plugins: ["conclave"],
  view_mode: "fullscreen",
  loglevel: "warn",
  assets_path: new URL(".", location.href).pathname,
  notification_icon: "images/logo/conversejs-filled-192.png",

  websocket_url: websocketUrl || new URL("../xmpp-websocket", location.href).href.replace(/^http/, "ws"),
  discover_connection_methods: false,
  auto_reconnect: true,
  ping_interval: PING_SECONDS,

  locked_domain: domain,
  allow_registration: false,
  ...login.takeInviteesLogin(),

  muc_domain: roomsDomain,
  muc_nickname_from_jid: true,
  muc_respect_autojoin: true,

  // The defaults would contact third parties. Without a search service, the form for a new room has no field for its name.
  muc_search_service: roomsDomain,
  embed_3rd_party_media_players: false,
});
