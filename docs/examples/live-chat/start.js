// Does an operator's work for the trial: starts three nodes, configures them, and starts the backend.

import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { resolve } from "node:path";
import { parseArgs } from "node:util";

import { Api } from "./api.js";
import { AUDIENCE, ISSUER, serve } from "./backend.js";
import { Members } from "./members.js";
import { ChatRecord } from "./record.js";

const PROGRAM = process.env.CONCLAVE ?? "conclave";

const TITLES = {
  "live@conference.localhost": "Live chat",
  "cast@conference.localhost": "The cast",
  "theories@conference.localhost": "Theories",
};
const [LIVE_ROOM, ...MEMBERS_ROOMS] = Object.keys(TITLES);

const SERVICE_SETTINGS = {
  sasl_mechanisms: "PLAIN OAUTHBEARER",
  events: "message.sent message.retracted",
  guarded_joins: "live",
  guarded_messages: "*",
  activity_notices: "true",
  direct_messages: "false",
};

const stop = new AbortController();

/**
 * Reads a secret, which the first start creates.
 * @param {string} file
 */
function secret(file, prefix = "") {
  if (!existsSync(file)) writeFileSync(file, prefix + randomBytes(32).toString("base64"), { mode: 0o600 });
  return readFileSync(file, "utf8").trim();
}

/**
 * Runs `conclave dev` for as long as this process lives. Returns when the nodes serve.
 * @param {string} dir
 * @param {string[]} flags
 * @param {Record<string, string>} settings
 * @returns {Promise<{api: string, websocket: string}[]>}
 */
async function startCluster(dir, flags, settings) {
  const dev = spawn(PROGRAM, ["dev", "--nodes", "3", "--limits", "--dir", dir, ...flags], {
    env: { ...process.env, ...settings },
    stdio: ["ignore", "pipe", "inherit"],
  });
  dev.on("exit", (code) => process.exit(code ?? 1));
  for (const event of ["SIGINT", "SIGTERM", "exit"]) process.on(event, () => stop.abort());
  stop.signal.addEventListener("abort", () => dev.kill());

  await once(dev, "spawn");
  dev.stdout.pipe(process.stdout);
  await once(dev.stdout, "data");
  return JSON.parse(readFileSync(resolve(dir, "nodes.json"), "utf8"));
}

/**
 * Sets the service's settings and creates the rooms. Returns a new token for the HTTP API.
 * @param {string} dir
 */
function configure(dir) {
  /** @param {string[]} words */
  const conclave = (...words) =>
    execFileSync(PROGRAM, [...words, "--dir", resolve(dir, "node1")], { encoding: "utf8", stdio: "pipe" });

  for (const [name, value] of Object.entries(SERVICE_SETTINGS)) conclave("settings", "set", name, value);

  const existing = conclave("room", "list", "--json");
  for (const room of Object.keys(TITLES).filter((room) => !existing.includes(`"${room}"`))) {
    conclave("room", "create", room, "allowpm=none", `membersonly=${MEMBERS_ROOMS.includes(room)}`);
  }

  if (conclave("token", "list", "--json").includes('"live-chat"')) conclave("token", "del", "live-chat");
  return conclave("token", "add", "live-chat", "--may", "events,archive,rooms,accounts").trim();
}

async function main() {
  const { values } = parseArgs({ options: { dir: { type: "string" }, port: { type: "string" } } });
  const { dir = "conclave-live-chat", port = "8080" } = values;
  if (!/^\d+$/.test(port)) throw new Error(`--port must be a number, not "${port}"`);

  const server = createServer().listen(Number(port), "127.0.0.1");
  await once(server, "listening");
  const address = /** @type {import("node:net").AddressInfo} */ (server.address());
  const url = `http://127.0.0.1:${address.port}`;

  mkdirSync(dir, { recursive: true, mode: 0o700 });
  const settings = {
    CONCLAVE_TOKEN_ISSUER: ISSUER,
    CONCLAVE_TOKEN_AUDIENCE: AUDIENCE,
    CONCLAVE_TOKEN_SECRET_FILE: resolve(dir, "token-secret"),
    CONCLAVE_BACKEND_URL: `${url}/questions`,
    CONCLAVE_BACKEND_SECRET_FILE: resolve(dir, "backend-secret"),
  };
  const tokenSecret = secret(settings.CONCLAVE_TOKEN_SECRET_FILE);
  const backendSecret = secret(settings.CONCLAVE_BACKEND_SECRET_FILE, "whsec_");
  const nodes = await startCluster(dir, port === "0" ? ["--port", "0"] : [], settings);

  const api = new Api(nodes.map((node) => `http://${node.api}/v1`), configure(dir));
  const members = new Members(api, MEMBERS_ROOMS);
  const file = resolve(dir, "record.json");
  const record = new ChatRecord({ file, room: LIVE_ROOM, api, onEvent: (event) => members.onEvent(event) });

  const websockets = nodes.map((node) => node.websocket);
  server.on("request", serve({ titles: TITLES, websockets, tokenSecret, backendSecret, record, members }));

  console.log(`\nThe live chat is at ${url}`);
  await Promise.all([record.follow(stop.signal), members.sendDigests(stop.signal)]);
}

main().catch((error) => {
  console.error(`live-chat: ${error.message}`);
  process.exit(1);
});
