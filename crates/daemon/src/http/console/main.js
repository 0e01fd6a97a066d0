// Shows the page that the address names: `#/SECTION`, or `#/SECTION/NAME` for one of its items.

import { callOnce, hasStatus, storedToken } from "./api.js";
import { healthBadge, liveView, startMonitor, stopMonitor } from "./cluster/monitor.js";
import { clusterPage } from "./cluster/page.js";
import { MODERATION_PERMISSIONS, moderationPage, roomOrSenderPage } from "./moderation/page.js";
import { auditPage } from "./pages/audit.js";
import { groupPage } from "./pages/group.js";
import { groupsPage } from "./pages/groups.js";
import { invitationsPage } from "./pages/invitations.js";
import { changePassword, loginPage } from "./pages/login.js";
import { peoplePage } from "./pages/people.js";
import { personPage } from "./pages/person.js";
import { roomPage } from "./pages/room.js";
import { roomsPage } from "./pages/rooms.js";
import { settingsPage } from "./pages/settings.js";
import { trashPage } from "./pages/trash.js";
import { forgetSession, isLoggedIn, may, openSession, session } from "./session.js";
import { closeDialogs } from "./ui/dialog.js";
import { byId, el, fill } from "./ui/dom.js";
import { loader } from "./ui/loader.js";
import { clearNotice } from "./ui/notice.js";
import { button, heading } from "./ui/widgets.js";

/** @import { Content } from "./ui/dom.js" */
/**
 * @typedef {object} Section
 * @property {string} title
 * @property {string[]} permissions Any of these shows the section.
 * @property {() => Content} page
 * @property {(name: string) => Content} [item]
 */

/** @type {Section[]} */
const SECTIONS = [
  { title: "Cluster", permissions: ["cluster"], page: clusterPage },
  { title: "People", permissions: ["accounts", "announce"], page: peoplePage, item: personPage },
  { title: "Invitations", permissions: ["accounts"], page: invitationsPage },
  { title: "Groups", permissions: ["groups"], page: groupsPage, item: groupPage },
  { title: "Rooms", permissions: ["rooms"], page: roomsPage, item: roomPage },
  { title: "Moderation", permissions: MODERATION_PERMISSIONS, page: moderationPage, item: roomOrSenderPage },
  { title: "Settings", permissions: ["settings"], page: settingsPage },
  { title: "Trash", permissions: ["rooms"], page: trashPage },
  { title: "Audit", permissions: ["audit"], page: auditPage },
];

function start() {
  addEventListener("hashchange", () => isLoggedIn() && route());
  addEventListener("unauthorized", () => {
    if (isLoggedIn()) showLogin("Your session has ended. Log in again.");
  });

  if (storedToken()) show([heading("Conclave", ""), loader(resume).element]);
  else showLogin("");
}

/** Continues with the stored token after a reload of the tab. */
async function resume() {
  try {
    await openSession();
    enter();
  } catch (error) {
    if (!hasStatus(error, 401)) throw error;
    showLogin("Your session has ended. Log in again.");
  }
  return null;
}

function enter() {
  if (may("cluster")) startMonitor();
  route();
}

/** @param {string} reason */
function showLogin(reason) {
  forgetSession();
  stopMonitor();
  clearNotice();

  show(loginPage(reason, enter));
  document.querySelector("input")?.focus();
}

async function logOut() {
  // An API token may have other users, so it is only forgotten.
  const ended = session.account ? callOnce("DELETE", "/login") : null;
  showLogin("");

  try {
    await ended;
  } catch (error) {
    if (storedToken() || hasStatus(error, 401)) return;
    showLogin("This tab is logged out, but the server did not confirm it. The session expires within 8 hours.");
  }
}

function route() {
  const [, name, item] = location.hash.split("/");
  const allowed = SECTIONS.filter((section) => section.permissions.some(may));
  const current = allowed.find((section) => section.title.toLowerCase() === name);
  const section = current ?? allowed.at(0);
  fill(byId("top"), topBar(), navigation(allowed, section));

  if (!section) show(heading("Nothing to show", "The permissions of this token open no page of the console."));
  else if (current?.item && item) show(current.item(decode(item)));
  else show(section.page());
}

/** @param {string} segment */
function decode(segment) {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

/** @param {Content} content */
function show(content) {
  closeDialogs();
  byId("top").hidden = !isLoggedIn();
  fill(byId("page"), content);

  const title = document.querySelector("h1");
  document.title = `${title?.textContent} · ${session.domain || "Console"}`;
  title?.focus();
  scrollTo(0, 0);
}

function topBar() {
  const health = may("cluster") && el("div", { role: "status" }, liveView(healthBadge));
  const user = [
    el("span", { class: "muted" }, session.account ?? `Token ${session.name}`),
    session.account && button("Change password", changePassword, { kind: "quiet" }),
    button("Log out", logOut, { kind: "quiet" }),
  ];
  return el("div", { class: "row" }, el("b", { class: "brand" }, "Conclave"), health, el("div", { class: "row end" }, user));
}

/** @param {Section[]} sections @param {Section} [current] */
function navigation(sections, current) {
  const links = sections.map(({ title }) => {
    return el("a", { href: `#/${title.toLowerCase()}`, "aria-current": title === current?.title && "page" }, title);
  });
  return el("nav", { "aria-label": "Sections" }, links);
}

start();
