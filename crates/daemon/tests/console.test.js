// The rules of the console that need no browser. `.ci/javascript` runs this file beside a copy of the console.

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";

import { call, isTransient, path, query } from "./console/api.js";
import { STALE_MS, monitor, serves } from "./console/cluster/monitor.js";
import { linesOf } from "./console/cluster/series.js";
import { fileLinks } from "./console/moderation/files.js";
import { findMessages, isLeft, retractMessages } from "./console/moderation/purge.js";
import { linksAsCsv, readSheet } from "./console/pages/spreadsheet_files.js";
import { isLowered } from "./console/ui/format.js";
import { readQuantity, showQuantity } from "./console/ui/quantity.js";

/** Answers calls with these statuses in turn; 0 breaks the connection. Returns what happened. */
async function callWith(context, method, statuses) {
  const seen = [];
  globalThis.sessionStorage = { getItem: () => "token" };
  globalThis.dispatchEvent = (event) => seen.push(event.type);
  globalThis.fetch = async () => {
    const status = statuses.shift();
    seen.push(status);
    if (status === 0) throw new TypeError("connection reset");
    return new Response(status === 502 ? "<h1>Bad Gateway</h1>" : "{}", { status });
  };

  const timer = context.mock.method(globalThis, "setTimeout", (action) => action());
  await call(method, "/rooms").catch((error) => seen.push(isTransient(error) ? "unknown" : "refused"));
  timer.mock.restore();
  return seen.join(" ");
}

test("a read is retried after a lost response, and a change is not", async (context) => {
  assert.equal(await callWith(context, "GET", [0, 502, 200]), "0 502 200");
  assert.equal(await callWith(context, "GET", [0, 0, 0, 200]), "0 0 0 unknown");
  assert.equal(await callWith(context, "POST", [409, 200]), "409 refused");
  for (const status of [0, 502, 503]) assert.equal(await callWith(context, "POST", [status, 200]), `${status} unknown`);
});

test("a node that has yet to learn of a token does not end the session", async (context) => {
  assert.equal(await callWith(context, "POST", [401, 200]), "401 200");
  assert.equal(await callWith(context, "GET", [401, 401, 401]), "401 401 401 unauthorized refused");
});

test("a name is one segment of a path, or is refused", () => {
  for (const nick of ["a/b", "../..", "%2e%2e", "a?b#c", "a\\b", "...", " "]) {
    const { pathname } = new URL(path`/rooms/${"garden"}/occupants/${nick}`, "http://localhost");
    assert.deepEqual(pathname.split("/").map(decodeURIComponent), ["", "rooms", "garden", "occupants", nick]);
  }
  for (const nick of ["", ".", ".."]) assert.throws(() => path`/occupants/${nick}`, /cannot send/);

  assert.equal(query({ contains: "a+b &c", sender: "", before: undefined }), "?contains=a%2Bb%20%26c");
});

test("a limit is lowered if it keeps less, and 0 keeps all", () => {
  for (const change of ["90 30", "0 36500", "100 99", "90 1_0"]) assert.ok(isLowered(...change.split(" ")), change);
  for (const change of ["90 0", "90 90", "99 100", "0 0"]) assert.ok(!isLowered(...change.split(" ")), change);
});

const BYTES = { unit: "bytes per minute", zero_means: "no limit" };
const DAYS = { unit: "days", zero_means: "no expiry" };
const MILLISECONDS = { unit: "milliseconds" };
const ROOMS = { unit: "rooms" };

test("a quantity is shown in its largest exact unit", () => {
  for (const [measure, expected] of [
    [BYTES, { 0: "no limit", 1: "1 byte", 1536: "1.5 KiB", 65537: "65,537 bytes", 104857600: "100 MiB", 2000000000: "2 GB" }],
    [DAYS, { 0: "forever", 1: "1 day", 90: "90 days", 730: "2 years" }],
    [MILLISECONDS, { 0: "0", 250: "250 milliseconds", 1800000: "30 minutes" }],
    [ROOMS, { 10000: "10,000" }],
    [{}, { 10000: "10000", anyone: "anyone" }],
  ]) {
    for (const [stored, text] of Object.entries(expected)) assert.equal(showQuantity(stored, measure), text);
  }
});

test("saving a quantity as it is shown changes nothing", () => {
  const powers = Array.from({ length: 51 }, (_, exponent) => 2 ** exponent);
  const counts = [...Array(800).keys(), ...powers, ...powers.map((power) => power - 1)];

  for (const measure of [BYTES, DAYS, MILLISECONDS, ROOMS]) {
    const valid = counts.filter((count) => measure !== DAYS || count <= 36_500).map(String);
    for (const stored of valid) assert.equal(readQuantity(showQuantity(stored, measure), measure), stored);
  }
});

test("a quantity is read as people write it, and never guessed", () => {
  assert.equal(readQuantity("1.1gb", BYTES), "1100000000");
  assert.equal(readQuantity("6 Months", DAYS), "180");
  assert.equal(readQuantity("2 min", MILLISECONDS), "120000");

  for (const typed of ["", "200", "1,5 GB", "0,500 GB", "-1 GB", "1e3 MB", "3 days", "GB", "forever"]) {
    assert.throws(() => readQuantity(typed, BYTES), /not a number with a unit/, typed);
  }
  for (const typed of ["", "1.5", "10.000", "10k", "no limit"]) assert.throws(() => readQuantity(typed, ROOMS), /whole/, typed);
  assert.throws(() => readQuantity("1 hour", DAYS), /less than 1 day/);
});

test("silence, a restart and a sleeping tab each leave a gap in a chart", () => {
  const sample = (second, began_ms, stanzas) => {
    return { at: second * 1000, figures: new Map([[1, began_ms && { began_ms, stanzas, counted_ms: second * 1000 }]]) };
  };
  const first = [sample(0, 1, 0), sample(2, 1, 2), sample(4, 1, 8)];
  const afterSilence = [sample(6), sample(8, 1, 100), sample(10, 1, 106)];
  const afterRestart = [sample(12, 2, 0), sample(14, 2, 8)];
  const afterSleep = [sample(74, 2, 900), sample(76, 2, 910)];

  const rate = (now, before, seconds) => (now.stanzas - before.stanzas) / seconds;
  const lines = linesOf([...first, ...afterSilence, ...afterRestart, ...afterSleep], 1, rate);
  const values = lines.map((line) => line.map(({ value }) => value));
  assert.deepEqual(values, [[1, 2], [3], [4], [5]]);
});

test("a status is stale once it is old, or a poll has failed", (context) => {
  let now = 1_000_000;
  context.mock.method(Date, "now", () => now);

  monitor.record({ nodes: [] });
  assert.ok(!monitor.isStale);
  now += STALE_MS + 1;
  assert.ok(monitor.isStale);

  monitor.record({ nodes: [] });
  monitor.error = "The server does not respond.";
  assert.ok(monitor.isStale);
});

test("a node that is being removed serves until it drains", () => {
  assert.ok(serves({ stands: "serving" }));
  assert.ok(serves({ stands: "leaving", leaves_gradually: true }));
  assert.ok(!serves({ stands: "leaving" }));
  assert.ok(!serves({ stands: "down", leaves_gradually: true }));
});

test("a sheet may be UTF-8 or UTF-16, but neither a workbook nor too long", async () => {
  for (const text of ["login\nzoë", "\ufefflogin\nzoë"]) {
    for (const bytes of [Buffer.from(text), Buffer.from(text, "utf16le"), Buffer.from(text, "utf16le").swap16()]) {
      assert.equal(await readSheet(new Blob([bytes])), "login\nzoë");
    }
  }

  await assert.rejects(readSheet(new Blob(["PK\x03\x04"])), /workbook/);
  await assert.rejects(readSheet(new Blob([Buffer.from("\ufeff" + "a".repeat(600_000), "utf16le")])), /512 KiB/);
});

test("no cell in the file of links begins a formula", () => {
  const link = { account: "-a@b", full_name: '=1; +2 "x"', mail: null, url: null, uri: "xmpp:a", until: 0, id: "f" };
  assert.equal(linksAsCsv([link]).split("\r\n")[1], `"'-a@b","'=1;' +2 ""x""","","xmpp:a","1970-01-01T00:00:00.000Z","f"`);
});

/** Answers calls with these pages in turn; a number is a status. Returns the queries as they arrive. */
function answerWith(context, pages) {
  const queries = [];
  globalThis.sessionStorage = { getItem: () => "token" };
  globalThis.fetch = async (url) => {
    queries.push(url.split("?")[1]);
    const page = pages.shift();
    return typeof page === "number" ? Response.json({}, { status: page }) : Response.json({ failures: [], ...page });
  };

  context.mock.method(globalThis, "setTimeout", (action) => action());
  return queries;
}

const hit = (room, year) => ({ room, message: { id: year, time: year } });

test("a search follows empty pages, outlasts a failover, and takes no outage for its end", async (context) => {
  const queries = answerWith(context, [{ messages: [], next: "c" }, 503, { messages: [hit("a", "2001")] }, 503, 503, 503, 503]);
  const find = () => findMessages("spam@example.net", { since: "2000" }, () => true);

  assert.deepEqual(await find(), { hits: [hit("a", "2001")], failures: [], isComplete: true });
  assert.deepEqual(queries, ["since=2000", "since=2000&cursor=c", "since=2000&cursor=c"]);
  await assert.rejects(find(), isTransient);
});

test("a purge keeps to its preview, can be stopped, and leaves what has failed", async (context) => {
  const hits = [hit("a", "2001"), hit("a", "2002"), hit("b", "2003"), hit("b", "2004")];
  const failures = [{ room: "b", id: "2004", error: "refused" }];
  const queries = answerWith(context, [503, { retracted: [{ id: "2002" }] }, { retracted: [{ id: "2003" }], failures }]);
  const left = () => hits.filter(isLeft).map(({ message }) => message.id);

  await retractMessages("spam@example.net", hits, "", (count) => count < 2);
  assert.deepEqual(left(), ["2003", "2004"]);

  assert.deepEqual(await retractMessages("spam@example.net", hits, "", () => true), failures);
  assert.deepEqual(left(), ["2004"]);
  assert.deepEqual(queries.slice(1), ["room=a&since=2001&until=2002", "room=b&since=2003&until=2004"]);
});

test("a file's link is found once, and without its key", () => {
  const url = `aesgcm://upload.example.org/files/${"0f".repeat(20)}/a.png`;
  assert.deepEqual(fileLinks({ body: `See (${url}#key) or https://example.net/files/a/b`, xml: `<url>${url}</url>` }), [url]);
  assert.deepEqual(fileLinks({ json: { url } }), [url]);
});
