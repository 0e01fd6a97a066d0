// The menu of a message, and the edits, quotes and questions that it begins.

export const PATCHES = [closeMenus, focusTextBox, cancelEditsByEscape, releaseEnter];

/**
 * The menu of a message stays open after a choice, although it is out of sight. The next click on its button would close it.
 * The picker of reactions needs it open.
 */
function closeMenus() {
  /** @param {Event} event */
  function close({ target }) {
    const menu = target instanceof Element && target.closest(".chat-msg__action:not(.chat-msg__action-reaction)")?.closest("converse-dropdown");
    if (menu) /** @type {Element & { hide(): void }} */ (menu).hide();
  }

  document.addEventListener("click", close, { capture: true });
}

/**
 * After "Edit" and "Quote", what the user types would go nowhere. And an answer would become a part of its quote.
 * @param {Client} client
 */
function focusTextBox({ api }) {
  const { prototype } = api.elements.registry["converse-message-actions"];
  const { onMessageEditButtonClicked, onMessageQuoteButtonClicked } = prototype;

  /** @param {Element} menu */
  const boxBeside = (menu) => /** @type {HTMLElement | null | undefined} */ (menu.closest(".chatbox")?.querySelector(".chat-textarea"));

  prototype.onMessageEditButtonClicked = async function (event) {
    const box = boxBeside(this);
    await onMessageEditButtonClicked.call(this, event);
    box?.focus();
  };

  prototype.onMessageQuoteButtonClicked = function (event) {
    onMessageQuoteButtonClicked.call(this, event);

    const chat = this.model.collection?.chatbox;
    const draft = String(chat?.get("draft"));
    if (!draft.endsWith("\n")) chat?.save({ draft: `${draft}\n` });
    boxBeside(this)?.focus();
  };
}

/**
 * Converse never gets to its handler for Escape. The user's next line would replace the one that was being edited.
 * @param {Client} client
 */
function cancelEditsByEscape({ api }) {
  const { prototype } = api.elements.registry["converse-message-form"];
  const { onKeyDown } = prototype;

  prototype.onKeyDown = function (event) {
    if (event.key !== "Escape") return onKeyDown.call(this, event);

    for (const message of this.model.messages.where({ correcting: true })) message.save({ correcting: false });
  };
}

/**
 * A dialog that has asked for a confirmation would go on taking the key Enter from every form, and from the text box.
 * @param {Client} client
 */
function releaseEnter({ api }) {
  // The browser has the callbacks of the element itself since its definition, so this patches the class above.
  const prototype = /** @type {Dialog} */ (Object.getPrototypeOf(api.elements.registry["converse-confirm-modal"].prototype));
  const { disconnectedCallback } = prototype;

  prototype.disconnectedCallback = function () {
    window.removeEventListener("keydown", this.onKeyDown);
    disconnectedCallback.call(this);
  };
}
