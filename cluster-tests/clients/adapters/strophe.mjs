// strophe.js over WebSocket. The program connects again, and the library resumes.

import { $msg, $pres, Strophe } from "strophe.js";

import { JID, NICK, PASSWORD, ROOM, WEBSOCKET, serve, tell, trace } from "./adapter.mjs";

Strophe.setLogLevel(Strophe.LogLevel.WARN);
const connection = new Strophe.Connection(WEBSOCKET, { enableStreamManagement: true });
connection.rawInput = (xml) => trace("in ", xml);
connection.rawOutput = (xml) => trace("out", xml);

function hear(message) {
  const [body] = message.getElementsByTagName("body");
  if (body) tell("heard", body.textContent);
  return true;
}

function connect() {
  // Strophe forgets all handlers when a connection ends.
  connection.addHandler(hear, null, "message", "groupchat");
  connection.connect(JID, PASSWORD, (status) => {
    if (status === Strophe.Status.DISCONNECTED) setImmediate(connect);
    if (status !== Strophe.Status.CONNECTED) return;
    if (connection.hasResumed()) return tell("resumed");
    tell("bound");
    connection.send($pres({ to: `${ROOM}/${NICK}` }).c("x", { xmlns: Strophe.NS.MUC }));
  });
}

connect();
await serve((text) => connection.send($msg({ to: ROOM, type: "groupchat" }).c("body").t(text)));
