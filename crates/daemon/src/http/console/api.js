// Calls the HTTP API. The token is in no cookie, because a cookie would also go to the other ports of this host.

import { inConsoleWords } from "./ui/wording.js";

/** @typedef {Record<string, string | number | null | undefined>} Query Empty values are left out. */

const TOKEN_KEY = "conclave-token";

/** Longer than a node waits for the cluster, so that its own explanation arrives first. */
const CALL_TIMEOUT_MS = 35_000;

/** The pauses before each retry. Together they outlast a failover, and the replication of a new token. */
const RETRY_PAUSES_MS = [300, 1200];

/** The API's largest page. */
export const PAGE_ITEMS_MAX = 200;

/** The status of a call that got no response from a node. */
const NO_RESPONSE = 0;

export class ApiError extends Error {
  /** @param {number} status @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** @param {unknown} error @param {number[]} statuses */
export function hasStatus(error, ...statuses) {
  return error instanceof ApiError && statuses.includes(error.status);
}

/**
 * Whether a retry may succeed. A change that fails in this way may still take effect.
 * @param {unknown} error
 */
export function isTransient(error) {
  return hasStatus(error, NO_RESPONSE, 503);
}

export function storedToken() {
  return sessionStorage.getItem(TOKEN_KEY);
}

/** @param {string | null} token */
export function storeToken(token) {
  if (token === null) sessionStorage.removeItem(TOKEN_KEY);
  else sessionStorage.setItem(TOKEN_KEY, token);
}

/**
 * A template tag that makes each value one segment of a path.
 * @param {TemplateStringsArray} parts @param {(string | number)[]} values
 */
export function path(parts, ...values) {
  const segments = values.map(String).map((value) => {
    // The browser resolves these even if they are encoded, so a kick of the nick ".." would name the room.
    if (["", ".", ".."].includes(value)) throw new Error(`A browser cannot send the name "${value}". Use the conclave command.`);
    return encodeURIComponent(value);
  });
  return String.raw(parts, ...segments);
}

/** @param {Query} values */
export function query(values) {
  const given = Object.entries(values).filter(([, value]) => (value ?? "") !== "");
  const pairs = given.map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`);
  return pairs.length ? `?${pairs.join("&")}` : "";
}

/** @param {string} target @param {Query} values */
export function get(target, values = {}) {
  return call("GET", target + query(values));
}

/**
 * Makes a call, and retries it where that cannot repeat a change. Fires `unauthorized` at the window if the token has ended.
 * @param {string} method @param {string} target @param {object} [body] @param {number} [timeoutMs]
 */
export async function call(method, target, body, timeoutMs) {
  const token = storedToken();

  for (let attempt = 0; ; attempt++) {
    try {
      return await callOnce(method, target, body, timeoutMs);
    } catch (error) {
      if (token !== storedToken()) throw error;

      const mayRetry = hasStatus(error, 401) || (method === "GET" && hasStatus(error, NO_RESPONSE));
      if (!mayRetry || attempt === RETRY_PAUSES_MS.length) {
        if (hasStatus(error, 401)) dispatchEvent(new Event("unauthorized"));
        throw error;
      }
    }

    await new Promise((resolve) => setTimeout(resolve, RETRY_PAUSES_MS[attempt]));
  }
}

/**
 * @param {string} method @param {string} target @param {object} [body] @param {number} [timeoutMs]
 * @returns {Promise<any>} The JSON of the response. The caller declares its type.
 */
export async function callOnce(method, target, body, timeoutMs = CALL_TIMEOUT_MS) {
  const headers = new Headers();
  if (storedToken()) headers.set("Authorization", `Bearer ${storedToken()}`);
  if (body) headers.set("Content-Type", "application/json");

  let response;
  let json;
  try {
    const signal = AbortSignal.timeout(timeoutMs);
    response = await fetch(`../v1${target}`, { method, headers, body: JSON.stringify(body), signal });
    json = JSON.parse((await response.text()) || "null");
  } catch {
    // This includes the error page of a load balancer, which is not JSON.
    throw new ApiError(NO_RESPONSE, "The server does not respond.");
  }

  if (response.ok) return json;

  const detail = json?.detail ?? `The server responded with ${response.status}.`;
  throw new ApiError(json ? response.status : NO_RESPONSE, inConsoleWords(detail));
}

/**
 * Fetches a page of a list, whose items are in the field `key`.
 * @param {string} target @param {string} key @param {Query} values
 * @returns {Promise<{ items: any[], next?: string | null }>}
 */
export async function getPage(target, key, values) {
  const page = await get(target, values);
  return { items: page[key], next: page.next };
}

/**
 * Fetches all pages of a list that has a small limit.
 * @param {string} target @param {string} key @param {Query} values
 */
export async function getAll(target, key, values = {}) {
  const all = [];
  let after;
  do {
    const page = await getPage(target, key, { ...values, after, limit: PAGE_ITEMS_MAX });
    all.push(...page.items);
    after = page.next;
  } while (after);

  return all;
}
