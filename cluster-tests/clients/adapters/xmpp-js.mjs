// xmpp.js over STARTTLS. The library connects again and resumes by itself.

import { client, xml } from "@xmpp/client";

import { JID, NICK, PASSWORD, PORT, ROOM, serve, tell, trace } from "./adapter.mjs";

const [username, domain] = JID.split("@");
// `Connection.open` can miss a quick stream header. Its timeout, 2 s by default, then ends a login that is going well.
const xmpp = client({ service: `xmpp://127.0.0.1:${PORT}`, domain, username, password: PASSWORD, timeout: 600_000 });
let inline = false;

xmpp.on("error", (error) => trace("error", error.message));
xmpp.on("send", (element) => trace("out", element.toString()));
xmpp.on("element", (element) => {
  trace("in ", element.toString());
  if (element.is("success")) inline = Boolean(element.getChild("resumed"));
  const body = element.is("message") && element.getChildText("body");
  if (body) tell("heard", body);
});
xmpp.on("online", () => {
  tell("bound");
  xmpp.send(xml("presence", { to: `${ROOM}/${NICK}` }, xml("x", "http://jabber.org/protocol/muc")));
});
xmpp.streamManagement.on("resumed", () => tell("resumed", inline ? "within SASL2" : ""));

await xmpp.start();
await serve((text) => xmpp.send(xml("message", { to: ROOM, type: "groupchat" }, xml("body", {}, text))));
