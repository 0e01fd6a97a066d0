// The application's web server: it logs viewers in, and answers Conclave's questions.

import { createHmac, timingSafeEqual } from "node:crypto";
import { readFile } from "node:fs/promises";

/**
 * @import { IncomingHttpHeaders, IncomingMessage, RequestListener } from "node:http"
 * @import { Members } from "./members.js"
 * @import { ChatRecord } from "./record.js"
 * @typedef {{tokenSecret: string, backendSecret: string}} Secrets
 * @typedef {Secrets & {titles: Record<string, string>, websockets: string[], record: ChatRecord, members: Members}} Site
 * @typedef {{type: string, data: {jid: string, creates_room?: boolean, replaces?: string}}} Question
 * @typedef {{allow: true, nick?: string} | {allow: false, reason: string}} Verdict
 * @typedef {{status: number, type: string, body: string | Buffer}} Reply
 */

export const ISSUER = "live-chat";
export const AUDIENCE = "conclave";

const FORBIDDEN = /spoiler/i;

/** A token only has to last for one login. */
const TOKEN_SECONDS = 60;

/** An older signature may be a replay. */
const SIGNATURE_SECONDS = 300;

/** Several times the longest stanza, since JSON escapes some characters. */
const QUESTION_BYTES_MAX = 2 ** 21;

const FILES = new Map([
  ["/", { type: "text/html", path: "page.html" }],
  ["/page.css", { type: "text/css", path: "page.css" }],
  ["/page.js", { type: "text/javascript", path: "page.js" }],
  ["/common.js", { type: "text/javascript", path: "common.js" }],
  ["/conversations.js", { type: "text/javascript", path: "conversations.js" }],
  ["/room.js", { type: "text/javascript", path: "room.js" }],
  ["/xmpp.js", { type: "text/javascript", path: "node_modules/@xmpp/client/dist/xmpp.min.js" }],
]);

/**
 * @param {Question} question
 * @returns {Verdict}
 */
function decide({ type, data }) {
  const viewer = /^viewer-(\w+)@localhost$/.exec(data.jid)?.[1];
  if (!viewer) return { allow: false, reason: "This room is for viewers." };

  // A yes would make the viewer the owner of a new room.
  if (data.creates_room) return { allow: false, reason: "This room does not exist." };

  // Other clients can put text outside the body, so this searches every field.
  if (FORBIDDEN.test(JSON.stringify(data))) return { allow: false, reason: "Please do not give the ending away." };
  if (data.replaces) return { allow: false, reason: "Messages cannot be edited here." };

  return type === "join.requested" ? { allow: true, nick: viewer } : { allow: true };
}

/**
 * Verifies a signature of Standard Webhooks. While a secret is rotated, the header has several.
 * @param {IncomingHttpHeaders} headers
 * @param {Buffer} body
 * @param {string} secret
 */
function isSigned(headers, body, secret) {
  const { "webhook-id": id, "webhook-timestamp": timestamp, "webhook-signature": signatures } = headers;
  const isRecent = Math.abs(Date.now() / 1000 - Number(timestamp)) <= SIGNATURE_SECONDS;

  const key = Buffer.from(secret.replace("whsec_", ""), "base64");
  const digest = createHmac("sha256", key).update(`${id}.${timestamp}.`).update(body).digest("base64");
  const expected = Buffer.from(`v1,${digest}`);

  const given = String(signatures).split(" ").map((signature) => Buffer.from(signature));
  return isRecent && given.some((signature) => signature.length === expected.length && timingSafeEqual(signature, expected));
}

/**
 * @param {IncomingMessage} request
 * @param {string} secret
 */
async function answer(request, secret) {
  let body = Buffer.alloc(0);
  for await (const chunk of request) {
    body = Buffer.concat([body, chunk]);
    if (body.length > QUESTION_BYTES_MAX) return json(413, { error: "The question is too long." });
  }

  if (!isSigned(request.headers, body, secret)) return json(401, { error: "The signature is invalid." });
  return json(200, decide(JSON.parse(body.toString())));
}

/**
 * Issues a JWT. This trial believes any name; your application takes it from its own session.
 * @param {string} name
 * @param {Site} site
 */
async function logIn(name, { tokenSecret, members }) {
  if (!/^\w{1,20}$/.test(name)) return json(400, { error: "A name has 1 to 20 letters, digits or underscores." });

  // Names of accounts ignore case, but `sub` does not.
  const nick = name.toLowerCase();
  const username = `viewer-${nick}`;
  await members.add(`${username}@localhost`, nick);

  const now = Math.floor(Date.now() / 1000);
  const claims = { iss: ISSUER, aud: AUDIENCE, sub: username, iat: now, exp: now + TOKEN_SECONDS };

  const parts = [{ alg: "HS256", typ: "JWT" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
  const signature = createHmac("sha256", tokenSecret).update(parts.join(".")).digest("base64url");
  return json(200, { username, password: [...parts, signature].join(".") });
}

/**
 * @param {IncomingMessage} request
 * @param {Site} site
 * @returns {Promise<Reply>}
 */
async function route(request, site) {
  const { pathname, searchParams } = new URL(request.url ?? "/", "http://localhost");
  switch (`${request.method} ${pathname}`) {
    case "POST /questions":
      return answer(request, site.backendSecret);
    case "POST /login":
      return logIn(searchParams.get("name") ?? "", site);
    case "GET /site":
      return json(200, { titles: site.titles, websockets: site.websockets, recorded: site.record.state.messages.length });
  }

  const file = FILES.get(pathname);
  if (!file) return json(404, { error: "There is no such page." });
  return { status: 200, type: file.type, body: await readFile(new URL(file.path, import.meta.url)) };
}

/**
 * @param {number} status
 * @param {object} value
 * @returns {Reply}
 */
function json(status, value) {
  return { status, type: "application/json", body: JSON.stringify(value) };
}

/**
 * @param {Site} site
 * @returns {RequestListener}
 */
export function serve(site) {
  return async (request, response) => {
    const { status, type, body } = await route(request, site).catch((error) => {
      console.error(`live-chat: a request failed: ${error}`);
      return json(500, { error: "The backend failed." });
    });
    response.writeHead(status, { "content-type": `${type}; charset=utf-8` }).end(body);
  };
}
