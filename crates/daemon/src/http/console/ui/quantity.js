// Sizes, times and counts as people write them. Showing one never rounds, so that saving it unchanged changes nothing.

/**
 * @typedef {object} Measure What the API says of a setting that is a number.
 * @property {string} [unit] Such as "days" or "bytes per minute".
 * @property {string} [zero_means] Such as "no limit".
 */
/**
 * @typedef {object} Unit
 * @property {string[]} names The plural, the singular, and short forms.
 * @property {number} size In bytes or milliseconds.
 * @property {boolean} [isOnlyRead] "90 days" is clearer than "3 months".
 */

const DAY_MS = 86_400_000;

/** @type {Unit[]} Ascending, like `TIMES`. */
const SIZES = [
  { names: ["bytes", "byte", "B"], size: 1 },
  ...["k", "M", "G", "T", "P"].flatMap((prefix, index) => [
    { names: [`${prefix}B`], size: 1000 ** (index + 1) },
    { names: [`${prefix.toUpperCase()}iB`], size: 1024 ** (index + 1) },
  ]),
];

/** @type {Unit[]} */
const TIMES = [
  { names: ["milliseconds", "millisecond", "ms"], size: 1 },
  { names: ["seconds", "second", "sec", "s"], size: 1000 },
  { names: ["minutes", "minute", "min"], size: 60_000 },
  { names: ["hours", "hour", "h"], size: 3_600_000 },
  { names: ["days", "day", "d"], size: DAY_MS },
  { names: ["weeks", "week", "w"], size: 7 * DAY_MS, isOnlyRead: true },
  { names: ["months", "month"], size: 30 * DAY_MS, isOnlyRead: true },
  { names: ["years", "year", "y"], size: 365 * DAY_MS },
];

/** A number and its unit. Commas may only separate thousands, so that "1,5" is not read as 15. */
const QUANTITY = /^((?:[1-9]\d{0,2}(?:,\d{3})+|\d+)(?:\.\d+)?)\s*([a-z]*)$/;

/** @param {string} stored @param {Measure} measure */
export function showQuantity(stored, { unit, zero_means }) {
  if (!unit || !/^\d+$/.test(stored)) return stored;

  const count = Number(stored);
  if (count === 0) return zero_means === "no expiry" ? "forever" : (zero_means ?? "0");

  const scale = scaleOf(unit);
  if (!scale) return count.toLocaleString("en");

  const total = count * scale.base.size;
  const fitting = scale.units.filter(({ size, isOnlyRead }) => !isOnlyRead && size <= total && (2 * total) % size === 0);
  const { names, size } = fitting.at(-1) ?? scale.base;
  const [plural, singular = plural] = names;
  return `${(total / size).toLocaleString("en")} ${total === size ? singular : plural}`;
}

/**
 * The value to store. A size or a time needs its unit: who replaces "1 year" by "2" does not mean two days.
 * @param {string} typed @param {Measure} measure
 */
export function readQuantity(typed, measure) {
  if (!measure.unit) return typed;

  const text = typed.toLowerCase();
  if (["0", measure.zero_means, showQuantity("0", measure)].includes(text)) return "0";

  const [, digits = "", name] = text.match(QUANTITY) ?? [];
  const count = Number(digits.replaceAll(",", ""));
  const scale = scaleOf(measure.unit);
  if (!scale) {
    if (name !== "" || digits.includes(".")) throw new Error(`"${typed}" is not a whole number.`);
    return String(count);
  }

  const unit = scale.units.find(({ names }) => names.some((known) => known.toLowerCase() === name));
  if (!unit) {
    const examples = scale.units === SIZES ? "500 MB or 1.5 GiB" : "30 seconds or 90 days";
    throw new Error(`"${typed}" is not a number with a unit, such as ${examples}.`);
  }

  // Rounding down to 0 would lift the limit.
  const stored = (count * unit.size) / scale.base.size;
  if (stored > 0 && stored < 1) throw new Error(`"${typed}" is less than ${showQuantity("1", measure)}.`);
  return String(Math.round(stored));
}

/**
 * The units of a size or a time, and the one that the server counts in.
 * @param {string} unit
 */
function scaleOf(unit) {
  const [noun] = unit.split(" ");
  for (const units of [SIZES, TIMES]) {
    const base = units.find(({ names }) => names[0] === noun);
    if (base) return { units, base };
  }
  return undefined;
}
