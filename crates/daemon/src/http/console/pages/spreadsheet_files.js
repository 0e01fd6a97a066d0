// Reads a spreadsheet's file, and writes the file of links. `conclave user invite --from` writes the same format.

/**
 * @typedef {object} Link
 * @property {string | null} account
 * @property {string | null} full_name
 * @property {string | null} mail
 * @property {string} id
 * @property {string} uri
 * @property {string | null} url
 * @property {number} until
 */

/** The API's limit for the body of a request with a sheet. */
const BODY_BYTES_MAX = 512 * 1024;

/** Even in UTF-16, so many bytes exceed that limit. The rest of a file need not be read. */
const READ_BYTES_MAX = 2 * BODY_BYTES_MAX;

/** The first bytes of .xlsx and .ods, and of .xls. */
const WORKBOOKS = [
  [0x50, 0x4b, 0x03, 0x04],
  [0xd0, 0xcf, 0x11, 0xe0],
];

const HEADER = ["account", "full name", "mail", "link", "expires", "id"];

/**
 * Bytes of another encoding become U+FFFD, and the server names their rows.
 * @param {Blob} file
 */
export async function readSheet(file) {
  const bytes = new Uint8Array(await file.slice(0, READ_BYTES_MAX).arrayBuffer());
  if (WORKBOOKS.some((start) => start.every((byte, index) => bytes[index] === byte))) {
    throw new Error('The file is a workbook or an archive. Save the sheet as "CSV UTF-8".');
  }

  const csv = new TextDecoder(encodingOf(bytes)).decode(bytes);
  if (new Blob([JSON.stringify({ csv })]).size > BODY_BYTES_MAX) {
    throw new Error("The file does not fit into a request of 512 KiB. Split it, or remove columns.");
  }
  return csv;
}

/**
 * Without a BOM, UTF-16 shows in a first character of ASCII.
 * @param {Uint8Array} bytes
 */
function encodingOf([first, second]) {
  if ((first === 0xff && second === 0xfe) || second === 0) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || first === 0) return "utf-16be";
  return "utf-8";
}

/** @param {Link[]} links */
export function linksAsCsv(links) {
  const rows = links.map(({ account, full_name, mail, url, uri, until, id }) => {
    return [account, full_name, mail, url ?? uri, new Date(until * 1000).toISOString(), id];
  });
  const lines = [HEADER, ...rows].map((cells) => `${cells.map(asText).join(",")}\r\n`);

  // Without the BOM, Excel reads the file in a code page of Windows.
  return `\ufeff${lines.join("")}`;
}

/**
 * Keeps a spreadsheet from running the cell as a formula. In many locales, a semicolon begins a new cell.
 * @param {string | null} cell
 */
function asText(cell) {
  const text = (cell ?? "").replace(/(^|;)(?=[ "]*[=+@-])/g, "$1'");
  return `"${text.replaceAll('"', '""')}"`;
}
