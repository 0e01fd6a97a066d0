// What a person can see and reach in a tab. It runs before the scripts of each page.

window.sight = {
  /** The middle of the first element that has this text and can take a click. It scrolls to one that is out of sight. */
  pointAt(selector, text) {
    const textOf = (element) => (element.matches("select") ? "" : element.innerText || element.value);
    const label = (element) => [element.ariaLabel, element.title, textOf(element), element.placeholder].join("\n");
    const labelled = (element) => label(element) + [...(element.labels ?? [])].map((it) => (it.querySelector(":scope > span") ?? it).innerText);
    const matches = [...document.querySelectorAll(selector)].filter((it) => it.checkVisibility() && labelled(it).includes(text));

    const point = matches.map(sight.middleOf).find(Boolean);
    if (!point) matches.at(0)?.scrollIntoView({ block: "center", behavior: "instant" });
    return point ?? null;
  },

  /** Undefined if something covers it. */
  middleOf(element) {
    const { left, top, width, height } = element.getClientRects()[0] ?? {};
    const point = { x: left + width / 2, y: top + height / 2 };
    return width && height && element.contains(document.elementFromPoint(point.x, point.y)) ? point : undefined;
  },

  /** The text on the screen, from the top down, with a space between two pieces. */
  text(selector = "body") {
    const pieces = [];
    for (const root of document.querySelectorAll(selector)) {
      const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
      while (walker.nextNode()) if (sight.shows(walker.currentNode)) pieces.push(walker.currentNode.data);
    }
    return pieces.join(" ").replace(/\s+/g, " ").trim();
  },

  shows(node) {
    if (!node.data.trim() || !node.parentElement.checkVisibility({ visibilityProperty: true })) return false;

    const range = new Range();
    range.selectNode(node);
    return [...range.getClientRects()].some(({ left, top, width, height }) => {
      const hit = document.elementFromPoint(left + width / 2, top + height / 2);
      return width > 0 && node.parentElement.contains(hit);
    });
  },
};
