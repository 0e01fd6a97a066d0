// Finds the messages of one sender, and retracts those that were found. The node does each step; this file follows its cursors.

import { call, isTransient, path, query } from "../api.js";

/** @import { Query } from "../api.js" */
/** @import { Message } from "./message.js" */
/** @typedef {{ room: string, message: Message }} Hit */
/** @typedef {{ room: string, id: string | null, error: string }} Failure */
/** @typedef {(count: number) => boolean} Progress Is told the count before each step, and says whether to go on. */

/** The tab keeps all hits in memory. Retracting this many takes over three minutes. */
const HITS_MAX = 2000;

/** The pauses before the retries of a step. Together they outlast a failover. */
const RETRY_PAUSES_MS = [1000, 2000, 4000];

/** @param {string} sender @param {Query} filter @param {Progress} goesOn */
export async function findMessages(sender, filter, goesOn) {
  /** @type {Hit[]} */
  const hits = [];
  /** @type {Failure[]} */
  const failures = [];
  let isComplete = false;

  for await (const page of steps("GET", sender, filter, () => hits.length < HITS_MAX && goesOn(hits.length))) {
    hits.push(...page.messages.filter(isLeft));
    failures.push(...page.failures);
    isComplete = !page.next;
  }
  return { hits, failures, isComplete };
}

/**
 * Marks the hits that it retracts, so a second call goes on where the first has stopped. It names their rooms and times, so a
 * message that the admin has not seen stays.
 * @param {string} sender @param {Hit[]} hits @param {string} reason @param {Progress} goesOn
 */
export async function retractMessages(sender, hits, reason, goesOn) {
  /** @type {Failure[]} */
  const failures = [];
  const mayStep = () => goesOn(hits.length - hits.filter(isLeft).length);

  for (const room of roomsOf(hits.filter(isLeft))) {
    const messages = hits.filter((hit) => hit.room === room).map((hit) => hit.message);
    const times = messages.map(({ time }) => time).sort((a, b) => Date.parse(a) - Date.parse(b));

    for await (const page of steps("DELETE", sender, { room, since: times[0], until: times.at(-1), reason }, mayStep)) {
      failures.push(...page.failures);

      // A step whose response was lost has retracted messages that no page names.
      const isClean = !page.next && failures.every((failure) => failure.room !== room);
      const ids = page.retracted.map((/** @type {{ id: string }} */ { id }) => id);
      for (const message of messages) message.retracted ||= isClean || ids.includes(message.id);
    }
  }
  return failures;
}

/**
 * Returns false if the cluster's feature level is too low.
 * @param {string} sender @param {string} since @returns {Promise<boolean>}
 */
export async function wipeUndelivered(sender, since) {
  const page = await call("DELETE", path`/accounts/${sender}/messages` + query({ since, only_undelivered: "true" }));
  return page.has_wiped_undelivered ?? false;
}

/** @param {Hit} hit */
export function isLeft({ message }) {
  return !message.retracted;
}

/** @param {Hit[]} hits */
export function roomsOf(hits) {
  return new Set(hits.map(({ room }) => room));
}

/** @param {string} method @param {string} sender @param {Query} filter @param {() => boolean} mayStep */
async function* steps(method, sender, filter, mayStep) {
  /** @type {string | null} */
  let cursor = null;
  let retries = 0;

  while (mayStep()) {
    try {
      const page = await call(method, path`/accounts/${sender}/messages` + query({ ...filter, cursor }));
      yield page;
      if (!page.next) return;

      cursor = page.next;
      retries = 0;
    } catch (error) {
      if (!isTransient(error) || retries === RETRY_PAUSES_MS.length) throw error;
      await new Promise((resolve) => setTimeout(resolve, RETRY_PAUSES_MS[retries++]));
    }
  }
}
