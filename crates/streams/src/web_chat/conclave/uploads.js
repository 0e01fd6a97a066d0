// Says why a file was not sent.

import { reasonOf } from "./common.js";

export const PATCHES = [explainRefusals];

/**
 * Converse drops the server's reason, and shows a progress bar in the place of its own error. Other errors go after 10 s.
 * @param {Client} client
 */
function explainRefusals({ api, exports }) {
  for (const { prototype } of [exports.Message, exports.MUCMessage]) {
    const { sendSlotRequestStanza } = prototype;

    prototype.sendSlotRequestStanza = async function () {
      try {
        return await sendSlotRequestStanza.call(this);
      } catch (error) {
        this.set({ reason: reasonOf(error) });
        throw error;
      }
    };
  }

  api.listen.on("afterMessagesFetched", (/** @type {Chat} */ chat) => {
    chat.messages.on("add", (note) => {
      const isOwnError = note.get("type") === "error" && !note.get("from") && note.get("is_ephemeral") === true;
      if (isOwnError) note.save({ is_ephemeral: false });
    });

    chat.messages.on("change:type", (upload) => {
      if (!upload.file || upload.get("type") !== "error") return;

      const reason = upload.get("reason") ?? upload.get("message");
      upload.save({ file: false, is_ephemeral: false, message: `${upload.file.name} was not sent.`, reason });
    });
  });
}
