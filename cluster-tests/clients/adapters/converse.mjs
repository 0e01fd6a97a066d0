// Converse.js over WebSocket, in headless Chromium. It connects again and resumes by itself.

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { chromium } from "playwright-core";

import { JID, NICK, PASSWORD, ROOM, WEBSOCKET, serve, tell, trace } from "./adapter.mjs";

const PAGE = `<!doctype html><meta charset="utf-8">
<link rel="stylesheet" href="/dist/converse.min.css"><script type="module" src="/dist/converse.min.js"></script>`;
const TYPES = { js: "text/javascript", css: "text/css", wasm: "application/wasm" };

const site = createServer(async (request, response) => {
  const path = new URL(request.url, "http://127.0.0.1").pathname;
  if (path === "/") return response.setHeader("content-type", "text/html").end(PAGE);
  const file = await readFile(new URL(`node_modules/converse.js${path}`, import.meta.url)).catch(() => null);
  response.writeHead(file ? 200 : 404, { "content-type": TYPES[path.split(".").pop()] ?? "text/plain" }).end(file);
});
await once(site.listen(0, "127.0.0.1"), "listening");

const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim(),
  // Converse's page names other hosts. No name resolves, so nothing leaves this machine.
  args: ["--disable-gpu", "--disable-quic", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
});
const page = await browser.newPage();
page.on("console", (line) => trace("console", line.text()));
page.on("pageerror", (error) => trace("error", error.message));
page.on("websocket", (socket) => {
  socket.on("framereceived", ({ payload }) => trace("in ", payload));
  socket.on("framesent", ({ payload }) => trace("out", payload));
});
await page.exposeFunction("tell", tell);
await page.goto(`http://127.0.0.1:${site.address().port}/`);

// This runs in the page.
function start(settings) {
  function hear(message) {
    const body = message.querySelector(":scope > body");
    if (body) tell("heard", body.textContent);
    return true;
  }
  converse.plugins.add("adapter", {
    initialize() {
      const { api } = this._converse;
      api.listen.on("afterResourceBinding", () => tell(api.connection.get().hasResumed() ? "resumed" : "bound"));
      // Listen at the connection: after `<resumed/>` the room has no handlers until `MUC.onReconnection` runs.
      api.listen.on("beforeResourceBinding", () => api.connection.get().addHandler(hear, null, "message", "groupchat"));
    },
  });
  converse.initialize({ ...settings, whitelisted_plugins: ["adapter"] });
}

await page.evaluate(start, {
  jid: JID,
  password: PASSWORD,
  auto_login: true,
  auto_join_rooms: [{ jid: ROOM, nick: NICK }],
  websocket_url: WEBSOCKET,
  discover_connection_methods: false,
  view_mode: "fullscreen",
  loglevel: "info",
});

const input = page.locator("converse-muc textarea.chat-textarea");
await serve(
  async (text) => {
    await input.fill(text);
    await input.press("Enter");
  },
  () => browser.close(),
);
