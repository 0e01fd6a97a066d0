// Checks and uses the token in the page's fragment, by XEP-0445 over a WebSocket.

const NS = {
  framing: "urn:ietf:params:xml:ns:xmpp-framing",
  client: "jabber:client",
  preauth: "urn:xmpp:pars:0",
  register: "jabber:iq:register",
  invitation: "urn:conclave:invitation:1",
};

const PASSWORD_CHARS_MIN = 8;
const FULL_NAME_CHARS_MAX = 64;
/** The server ends a stream that sends a long stanza before its login. */
const FIELD_CHARS_MAX = 250;
/** The lifetime of a connection. The server ends it after 30 s, plus its own delays against guessing. */
const CONNECTION_MS_MAX = 60_000;
/** The light margin that scanners need around a QR code, in modules. */
const QUIET_ZONE = 4;

const TEXTS = {
  account: {
    heading: "You are invited to chat",
    purpose: "Create your account. It works on all your devices.",
    submit: "Create account",
    outcome: "Your account is ready",
  },
  reset: {
    heading: "Choose a new password",
    purpose: "This logs your account out on all devices.",
    submit: "Set password",
    outcome: "Your password is set",
  },
};
const UNREACHABLE = "The server is not available. Check your connection, and try again in a moment.";
const UNCONFIRMED = "The server has not confirmed this. Try to log in with your new password. If that fails, submit again.";

const domain = byId("domain").textContent ?? "";
const token = location.hash.slice(1);
const fullNameField = inputById("full-name");
const nameField = inputById("name");
const passwordField = inputById("password");
const allFields = [fullNameField, nameField, passwordField];

/** The error with which the server has answered a request. */
class Refusal extends Error {
  /** @param {Element} error */
  constructor(error) {
    super(error.querySelector("text")?.textContent ?? "the server has refused this");
    this.isBadToken = error.querySelector("item-not-found") !== null;
    this.isNameTaken = error.querySelector("conflict") !== null;
    this.isTemporary = error.getAttribute("type") === "wait";
  }
}

/** An XMPP stream that never logs in. Each step opens its own, because the server would end it while the person types. */
class Stream {
  socket = new WebSocket(`${location.origin.replace("http", "ws")}/xmpp-websocket`, "xmpp");

  /** @type {Promise<never>} */
  ended = new Promise((_, reject) => {
    this.socket.onclose = () => reject(new Error("the connection has closed"));
    setTimeout(() => reject(new Error("the connection has timed out")), CONNECTION_MS_MAX);
  });

  /** @returns {Promise<Element>} The details of the invitation. */
  async presentToken() {
    this.socket.onopen = () => this.send(xml("open", NS.framing, { to: domain, version: "1.0" }));
    await this.receive("features");
    return this.ask(xml("preauth", NS.preauth, { token }));
  }

  /**
   * @param {Element} payload
   * @returns {Promise<Element>} The details of the invitation.
   */
  async ask(payload) {
    payload.append(xml("details", NS.invitation, {}));
    this.send(xml("iq", NS.client, { type: "set", id: payload.localName }, payload));

    const reply = await this.receive("iq");
    const details = reply.querySelector("details");
    if (!details) throw new Refusal(reply.querySelector("error") ?? reply);
    return details;
  }

  /**
   * @param {string} name
   * @returns {Promise<Element>} The next element of this name.
   */
  receive(name) {
    return new Promise((resolve, reject) => {
      this.ended.catch(reject);
      this.socket.onmessage = ({ data }) => {
        const element = new DOMParser().parseFromString(data, "text/xml").documentElement;
        if (element.localName === name) resolve(element);
      };
    });
  }

  /** @param {Element} element */
  send(element) {
    this.socket.send(new XMLSerializer().serializeToString(element));
  }

  close() {
    if (this.socket.readyState === WebSocket.OPEN) this.send(xml("close", NS.framing, {}));
    this.socket.close();
  }
}

async function checkLink() {
  if (!/^[\w-]{1,100}$/.test(token)) return show("invalid");

  show("checking");
  const stream = new Stream();
  try {
    offerForm(await stream.presentToken());
  } catch (error) {
    byId("cause").textContent = error instanceof Refusal ? sentence(error.message) : UNREACHABLE;
    show(error instanceof Refusal && error.isBadToken ? "invalid" : "unavailable");
  } finally {
    stream.close();
  }
}

/** @param {Element} details */
function offerForm(details) {
  const texts = details.getAttribute("kind") === "reset" ? TEXTS.reset : TEXTS.account;
  for (const [id, text] of Object.entries(texts)) byId(id).textContent = text;

  // The attribute is empty if the person may give a name.
  byId("person").hidden = !details.hasAttribute("full-name");
  fullNameField.value = details.getAttribute("full-name") ?? "";
  fullNameField.readOnly = fullNameField.value !== "";

  const account = details.getAttribute("account");
  nameField.value = account?.split("@")[0] ?? "";
  nameField.readOnly = account !== null;
  previewAddress();

  const expiry = new Date(details.getAttribute("expire") ?? "");
  byId("expiry").textContent = expiry.toLocaleString([], { dateStyle: "medium", timeStyle: "short" });
  byId("app").setAttribute("href", details.getAttribute("uri") ?? "");
  drawCode(details.getAttribute("qr")?.split(" ") ?? []);
  show("open");
}

/** @param {string[]} rows */
function drawCode(rows) {
  const size = rows.length + 2 * QUIET_ZONE;
  const squares = rows.flatMap((row, y) => [...row].map((bit, x) => (bit === "1" ? `M${x} ${y}h1v1h-1z` : "")));

  byId("qr").setAttribute("viewBox", `${-QUIET_ZONE} ${-QUIET_ZONE} ${size} ${size}`);
  byId("modules").setAttribute("d", squares.join(""));
  byId("phone").hidden = rows.length === 0;
}

/** @returns {string} The username. A password manager may have filled in the whole address. */
function username() {
  const typed = nameField.value.trim();
  return typed.endsWith(`@${domain}`) ? typed.slice(0, typed.lastIndexOf("@")) : typed;
}

function previewAddress() {
  byId("preview").textContent = `Your chat address: ${username().toLowerCase() || "username"}@${domain}`;
}

/** @returns {{ text: string, field: HTMLInputElement } | undefined} */
function findMistake() {
  if ([...fullNameField.value.trim()].length > FULL_NAME_CHARS_MAX) {
    return { text: `A full name can have at most ${FULL_NAME_CHARS_MAX} characters.`, field: fullNameField };
  }
  if (username() === "") return { text: "Choose a username.", field: nameField };
  if (!nameField.readOnly && /[\s"&'/:<>@]|^\.\.?$/.test(username())) {
    return { text: "A username cannot be just dots, or contain a space or any of \" & ' / : < > @", field: nameField };
  }
  if ([...passwordField.value].length < PASSWORD_CHARS_MIN) {
    return { text: `The password needs at least ${PASSWORD_CHARS_MIN} characters.`, field: passwordField };
  }

  const field = allFields.find(({ value }) => value.length > FIELD_CHARS_MAX || /\p{Cc}/u.test(value));
  return field && { text: `Use at most ${FIELD_CHARS_MAX} characters, and no control characters.`, field };
}

/** @param {SubmitEvent} event */
async function submit(event) {
  event.preventDefault();
  const button = byId("submit");
  if (button.hasAttribute("aria-disabled")) return;

  const mistake = findMistake();
  showProblem(mistake?.text ?? "", mistake?.field);
  if (mistake) return;

  // A button with `disabled` would lose the keyboard's focus.
  button.setAttribute("aria-disabled", "true");
  await register();
  button.removeAttribute("aria-disabled");
}

async function register() {
  const fields = [
    xml("username", NS.register, {}, username()),
    xml("password", NS.register, {}, passwordField.value),
    xml("name", NS.register, {}, fullNameField.value.trim()),
  ];
  const stream = new Stream();
  let isSent = false;

  try {
    await stream.presentToken();
    isSent = true;
    const details = await stream.ask(xml("query", NS.register, {}, ...fields));

    const account = details.getAttribute("account") ?? "";
    byId("address").textContent = account;
    passLoginToChat(account, passwordField.value);
    show("done");
  } catch (error) {
    explain(error, isSent);
  } finally {
    stream.close();
  }
}

/**
 * Makes the link to the web chat log this person in. That page takes the password out of the tab's storage as it loads.
 * @param {string} jid
 * @param {string} password
 */
function passLoginToChat(jid, password) {
  // In a new tab, the link would otherwise open the account of whoever has last used this browser.
  localStorage.removeItem("conversejs-session-jid");
  byId("enter").onclick = () => sessionStorage.setItem("conclave-invitee", JSON.stringify({ jid, password }));
}

/**
 * @param {unknown} error
 * @param {boolean} isSent Whether the server may have received the password.
 */
function explain(error, isSent) {
  if (!(error instanceof Refusal)) return showProblem(isSent ? UNCONFIRMED : UNREACHABLE);
  if (error.isBadToken) return show("invalid");
  if (error.isNameTaken) return showProblem("This username is taken. Choose another one.", nameField);
  showProblem(error.isTemporary && isSent ? UNCONFIRMED : sentence(error.message));
}

/**
 * @param {string} text
 * @param {HTMLInputElement} [wrongField]
 */
function showProblem(text, wrongField) {
  byId("problem").textContent = text;
  for (const field of allFields) field.setAttribute("aria-invalid", String(field === wrongField));
  wrongField?.focus();
}

/**
 * Shows one section. Its heading gets the focus, so that a screen reader announces the change.
 * @param {"checking" | "invalid" | "unavailable" | "open" | "done"} id
 */
function show(id) {
  for (const section of document.querySelectorAll("section")) section.hidden = section.id !== id;
  byId(id).querySelector("h1")?.focus();
}

/** @param {string} text */
function sentence(text) {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}

/**
 * @param {string} name
 * @param {string} namespace
 * @param {Record<string, string>} attributes
 * @param {(Element | string)[]} children
 * @returns {Element}
 */
function xml(name, namespace, attributes, ...children) {
  const element = document.createElementNS(namespace, name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...children);
  return element;
}

/** @param {string} id */
function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/** @param {string} id */
function inputById(id) {
  return /** @type {HTMLInputElement} */ (byId(id));
}

byId("form").addEventListener("submit", submit);
byId("retry").addEventListener("click", checkLink);
nameField.addEventListener("input", previewAddress);
byId("reveal").addEventListener("change", () => {
  passwordField.type = inputById("reveal").checked ? "text" : "password";
});
// A second link in the same tab differs only in its fragment, so the browser loads nothing by itself.
addEventListener("hashchange", () => location.reload());

checkLink();
