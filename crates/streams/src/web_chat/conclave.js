// Starts Converse.js 14 with the settings of the page. A plugin mends the faults of that version that a team would meet.
// The types are in converse.d.ts. The slow tests `web_chat::` and `onboarding::` show each fault.

import * as history from "./conclave/history.js";
import * as lists from "./conclave/lists.js";
import * as login from "./conclave/login.js";
import * as logout from "./conclave/logout.js";
import * as nicks from "./conclave/nicks.js";
import * as omemo from "./conclave/omemo.js";
import * as reading from "./conclave/reading.js";
import * as references from "./conclave/references.js";
import * as resumption from "./conclave/resumption.js";
import * as rooms from "./conclave/rooms.js";
import * as sending from "./conclave/sending.js";

/** After this silence Converse pings the node. Only so does it notice a machine that has lost power. */
const PING_SECONDS = 20;

const SUBJECTS = [resumption, sending, history, references, omemo, rooms, nicks, lists, login, logout, reading];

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

  muc_domain: roomsDomain,
  muc_nickname_from_jid: true,
  muc_respect_autojoin: true,

  // These would contact third parties.
  muc_search_service: "",
  embed_3rd_party_media_players: false,
});
