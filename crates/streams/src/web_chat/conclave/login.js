// The login form, and the password.

import { reasonOf } from "./common.js";

/** The tables C.1.2 and B.1 of RFC 3454. */
const NON_ASCII_SPACES = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u3000]/g;
const MAPPED_TO_NOTHING = /[\u00ad\u1806\u2060\ufeff]|\u034f|[\u180b-\u180d]|\u200c|\u200d|[\ufe00-\ufe0f]/g;

/** The key of the session storage under which the page `/join` passes a new login on. */
const INVITEE = "conclave-invitee";

export const PATCHES = [keepLoginOutOfForm, askForUsername, explainRefusedPasswords, preparePasswords];

/** The settings that log in the person who has just chosen a password. They can be read once. */
export function takeInviteesLogin() {
  const login = sessionStorage.getItem(INVITEE);
  sessionStorage.removeItem(INVITEE);
  return login ? { ...JSON.parse(login), auto_login: true } : {};
}

/**
 * Converse keeps the typed login in its settings, and fills the next form with it. A reconnection needs only the connection's copy.
 * @param {Client} client
 */
function keepLoginOutOfForm({ api }) {
  api.listen.on("afterResourceBinding", () => api.settings.set({ jid: "", password: "" }));
}

/**
 * The form asks for an "XMPP Address", although it adds the domain itself. Its placeholder has the right word, translated.
 * @param {Client} client
 */
function askForUsername({ api }) {
  api.elements.registry["converse-login-form"].prototype.updated = function () {
    const field = /** @type {HTMLInputElement | null} */ (this.querySelector("input[name=jid]"));
    const label = [...(field?.labels?.[0].childNodes ?? [])].find((node) => node instanceof Text);
    if (field && label) label.textContent = field.placeholder;
  };
}

/**
 * Converse says nothing if the server refuses a new password.
 * @param {Client} client
 */
function explainRefusedPasswords({ api }) {
  const { prototype } = api.elements.registry["converse-change-password-form"];
  const { onSubmit } = prototype;

  prototype.onSubmit = async function (event) {
    this.alert_message = "";
    await onSubmit.call(this, event).catch((error) => (this.alert_message = reasonOf(error)));
  };
}

/**
 * Converse's SCRAM lacks SASLprep (RFC 5802 §2.2), so a password with "´" or "²" would fail. PLAIN must send it as typed.
 * @param {Client} client
 */
function preparePasswords({ api }) {
  api.listen.on("connectionInitialized", () => {
    const mechanisms = Object.values(api.connection.get().mechanisms);

    for (const scram of mechanisms.filter(({ mechname }) => mechname.startsWith("SCRAM-"))) {
      const onChallenge = scram.onChallenge.bind(scram);

      scram.onChallenge = (connection, challenge) => {
        if (typeof connection.pass === "string") connection.pass = saslprep(connection.pass);
        return onChallenge(connection, challenge);
      };
    }
  });
}

/** @param {string} password */
function saslprep(password) {
  return password.replace(NON_ASCII_SPACES, " ").replace(MAPPED_TO_NOTHING, "").normalize("NFKC");
}
