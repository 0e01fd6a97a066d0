// What the scripts of the page share.

/** @type {typeof import("@xmpp/client")} */
export const { client, xml, jid } = Reflect.get(window, "XMPP");

/** @typedef {{xmpp: ReturnType<typeof client>, nick: string, isConnected: boolean}} Viewer */

/** A node that is silent for this long counts as dead. */
export const TIMEOUT_MS = 10_000;

/** @param {string} id */
export const element = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {string} text */
export function notify(text) {
  const notice = element("notice");
  notice.append(notice.hasChildNodes() ? `\n${text}` : text);
}
