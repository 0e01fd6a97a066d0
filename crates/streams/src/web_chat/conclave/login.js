// The login form, and the password.

/** The tables C.1.2 and B.1 of RFC 3454. */
const NON_ASCII_SPACES = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u3000]/g;
const MAPPED_TO_NOTHING = /[\u00ad\u1806\u2060\ufeff]|\u034f|[\u180b-\u180d]|\u200c|\u200d|[\ufe00-\ufe0f]/g;

export const PATCHES = [keepLoginOutOfForm, preparePasswords];

/**
 * Converse keeps the typed login in its settings, and fills the next form with it. A reconnection needs only the connection's copy.
 * @param {Client} client
 */
function keepLoginOutOfForm({ api }) {
  api.listen.on("afterResourceBinding", () => api.settings.set({ jid: "", password: "" }));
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
