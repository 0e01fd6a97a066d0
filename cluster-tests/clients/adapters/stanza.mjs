// stanza over WebSocket. The library connects again and resumes by itself.

import { createClient } from "stanza";

import { JID, NICK, PASSWORD, ROOM, WEBSOCKET, serve, tell, trace } from "./adapter.mjs";

const client = createClient({ jid: JID, password: PASSWORD, transports: { websocket: WEBSOCKET }, autoReconnect: true });
client.on("raw:incoming", (xml) => trace("in ", xml));
client.on("raw:outgoing", (xml) => trace("out", xml));
client.on("session:started", () => {
  tell("bound");
  client.joinRoom(ROOM, NICK);
});
client.on("stream:management:resumed", () => tell("resumed"));
client.on("groupchat", (message) => tell("heard", message.body));

client.connect();
await serve((body) => client.sendMessage({ to: ROOM, type: "groupchat", body }));
