// Parts of a page that come from the server.

import { isTransient } from "../api.js";
import { el, fill, keepFocus } from "./dom.js";
import { messageOf } from "./format.js";
import { banner, button, empty, small, table } from "./widgets.js";

/** @import { Content } from "./dom.js" */
/** @typedef {{ after?: string, limit: number }} Paging */
/**
 * @template Item
 * @typedef {{ items: Item[], next?: string | null }} Page
 */

/** As the API's `Retry-After`. */
const RETRY_MS = 2000;

/** The rows of a list that are fetched and shown at once, however long it is. */
const PAGE_ROWS = 25;

/** Each is a call. After so many, the user chooses whether to go on. */
const EMPTY_PAGES_MAX = 20;

/**
 * Shows what `load` returns. During an outage it shows the error in place of old data, and retries.
 * @param {(isNewest: () => boolean) => Promise<Content>} load It must check `isNewest` before it changes other elements.
 */
export function loader(load) {
  const element = el("div", { class: "loader", tabindex: -1 }, el("p", { class: "empty" }, "Loading…"));
  let newest = 0;

  async function reload() {
    const attempt = ++newest;
    element.setAttribute("aria-busy", "true");

    const content = await load(() => attempt === newest).catch((error) => {
      if (isTransient(error)) setTimeout(() => attempt === newest && element.isConnected && reload(), RETRY_MS);
      return failure(error);
    });
    if (attempt !== newest) return;

    element.removeAttribute("aria-busy");
    keepFocus(element, () => fill(element, content));
  }

  element.addEventListener("reload", reload);
  reload();
  return { element, reload };
}

/** Reloads the page's data after a change. Searches and page numbers stay. */
export function reloadAll() {
  document.querySelectorAll("main .loader").forEach((element) => element.dispatchEvent(new Event("reload")));
}

/**
 * @template Item
 * @param {object} list
 * @param {string[]} list.columns
 * @param {(paging: Paging) => Promise<Page<Item>>} list.fetch
 * @param {(item: Item) => Content[]} list.cells
 * @param {() => Content} list.whenEmpty
 */
export function pagedList({ columns, fetch, cells, whenEmpty }) {
  /** @type {string[]} The cursor of each page after the first, up to the shown one. */
  let cursors = [];

  const { element, reload } = loader(async () => {
    const shown = cursors;
    const { items, next } = await fetch({ after: shown.at(-1), limit: PAGE_ROWS });
    if (!next && !shown.length) return items.length ? table(columns, items.map(cells)) : whenEmpty();

    const pager = [
      small(`Page ${shown.length + 1}`),
      shown.length > 0 && button("Previous", () => turnTo(shown.slice(0, -1))),
      next && button("Next", () => turnTo([...shown, next])),
    ];
    const rows = items.length ? table(columns, items.map(cells)) : empty("Nothing on this page", next ? "More may follow." : "");
    return [rows, el("footer", {}, pager)];
  });

  /** @param {string[]} page */
  function turnTo(page) {
    cursors = page;
    reload();
  }

  return { element, reload, restart: () => turnTo([]) };
}

/**
 * Follows the cursor until a page has items. A filter can leave many pages empty.
 * @template Item
 * @param {(after?: string) => Promise<Page<Item>>} fetch @param {string} [after]
 */
export async function firstFilledPage(fetch, after) {
  let page = await fetch(after);
  for (let count = 1; count < EMPTY_PAGES_MAX && !page.items.length && page.next; count++) page = await fetch(page.next);
  return page;
}

/**
 * Pages a list that the API gives whole.
 * @template Item
 * @param {Item[]} items @param {Paging} paging
 * @returns {Page<Item>}
 */
export function pageOf(items, { after, limit }) {
  const start = Number(after ?? 0);
  const end = start + limit;
  return { items: items.slice(start, end), next: end < items.length ? String(end) : null };
}

/** @param {unknown} error */
function failure(error) {
  const text = isTransient(error) ? banner(`${messageOf(error)} Trying again…`, "warn") : banner(messageOf(error), "bad");
  return el("div", { class: "failure", role: "alert" }, text);
}
