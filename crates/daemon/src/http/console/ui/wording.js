// Puts the server's texts, which are written for the command line, into the words of the console.

/** The page that does what a command does, by the command's first words. */
const PAGES = {
  "cluster status": "Cluster",
  "group list": "Groups",
  "room list": "Rooms",
  "settings list": "Settings",
  "settings set": "Settings",
  trash: "Trash",
  "user invitations": "Invitations",
  "user suspend": "People",
  "user unsuspend": "People",
};

/** @param {string} text */
export function inConsoleWords(text) {
  return text
    .replace(/(^|; )#\/(?:options\/)?([^\s/]+)/g, (_, start, field) => `${start}the field “${field.replaceAll("_", " ")}”`)
    .replace(/'(?:\\?.|\\u\{\w+\})' \((U\+\w+)\)/gu, "$1")
    .replaceAll("\\'", "'")
    .replace("is not a JID", "is not an address")
    .replace(/U\+([0-9A-F]{4,6})/g, shownCharacter)
    .replace(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, dateTime)
    .replace(/(?:(run|with) )?`conclave ([^`]*)`/g, shownCommand);
}

/** @param {number | string} time Unix seconds, or RFC 3339. */
export function dateTime(time) {
  const date = new Date(typeof time === "number" ? time * 1000 : time);
  return date.toLocaleString(undefined, { dateStyle: "medium", timeStyle: "short" });
}

/**
 * An invisible character keeps its number.
 * @param {string} whole @param {string} code
 */
function shownCharacter(whole, code) {
  const number = parseInt(code, 16);
  const character = number <= 0x10ffff ? String.fromCodePoint(number) : "";
  if (character === " ") return "“ ” (a space)";
  return /[\p{L}\p{N}\p{P}\p{S}]/u.test(character) ? `“${character}”` : whole;
}

/** @param {string} whole @param {string | undefined} verb @param {string} command */
function shownCommand(whole, verb, command) {
  const page = Object.entries(PAGES).find(([start]) => command.startsWith(start))?.[1];
  const preposition = verb === "run" ? "use " : verb && "on ";
  return page ? `${preposition ?? ""}the page ${page}` : whole;
}
