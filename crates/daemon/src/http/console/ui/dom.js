// Builds elements. A string always becomes a text node, so users' text is never parsed as markup.

/** @typedef {Node | string | false | null | undefined | ContentList} Content */
/** @typedef {Content[]} ContentList */
/** @typedef {Record<string, string | number | boolean | undefined>} Attributes `false` and `undefined` are left out. */

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag @param {Attributes} attributes @param {Content[]} content
 */
export function el(tag, attributes = {}, ...content) {
  const element = document.createElement(tag);
  setAttributes(element, attributes);
  fill(element, content);
  return element;
}

/** @param {string} tag @param {Attributes} attributes @param {Content[]} content */
export function svg(tag, attributes, ...content) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  setAttributes(element, attributes);
  fill(element, content);
  return element;
}

/** @param {string} id */
export function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/** @param {Element} parent @param {Content[]} content */
export function fill(parent, ...content) {
  parent.replaceChildren(...nodesOf(content));
}

/**
 * Replaces only what differs, so that selections and scroll positions survive. An equal button keeps its old handler.
 * @param {Node} parent @param {Content} content
 */
export function patch(parent, content) {
  const nodes = nodesOf(content);

  nodes.forEach((node, index) => {
    const old = parent.childNodes[index];
    if (!old) parent.appendChild(node);
    else if (old.cloneNode().isEqualNode(node.cloneNode())) patch(old, [...node.childNodes]);
    else old.replaceWith(node);
  });

  while (parent.childNodes.length > nodes.length) parent.lastChild?.remove();
}

/**
 * Runs `change`. If that removes the focused control, the focus goes to its namesake, or else to `parent`.
 * @param {HTMLElement} parent @param {() => void} change
 */
export function keepFocus(parent, change) {
  const focused = parent.contains(document.activeElement) && document.activeElement;
  change();
  if (!focused || focused === document.activeElement) return;

  /** @type {NodeListOf<HTMLElement>} */
  const controls = parent.querySelectorAll("a, button, input");
  const namesake = [...controls].find((control) => nameOf(control) === nameOf(focused));
  (namesake ?? parent).focus({ preventScroll: true });
}

/** @param {Element} control */
function nameOf(control) {
  return control.getAttribute("aria-label") ?? control.textContent;
}

/** @param {Element} element @param {Attributes} attributes */
function setAttributes(element, attributes) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== false && value !== undefined) element.setAttribute(name, value === true ? "" : String(value));
  }
}

/** @param {Content} content @returns {Node[]} */
function nodesOf(content) {
  if (!content) return [];
  if (Array.isArray(content)) return content.flatMap(nodesOf);
  return [typeof content === "string" ? new Text(content) : content];
}
