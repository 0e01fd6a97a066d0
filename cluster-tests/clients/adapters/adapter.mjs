// What the adapters in JavaScript share. `../README.md` has the protocol.

import { createInterface } from "node:readline";

export const { JID, PASSWORD, ROOM, NICK, PORT } = process.env;
export const WEBSOCKET = `ws://127.0.0.1:${PORT}/xmpp-websocket`;

export const tell = (...words) => process.stdout.write(`${words.join(" ")}\n`);
export const trace = (...words) => console.error(new Date().toISOString(), ...words);

// Has the client say each line of standard input, until that ends.
export async function serve(say, end) {
  for await (const text of createInterface({ input: process.stdin })) {
    await say(text);
    tell("said", text);
  }
  await end?.();
  process.exit();
}
