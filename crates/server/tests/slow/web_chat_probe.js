// Runs before the scripts of the web chat, and records what the test asserts.

window.blocked = [];
addEventListener("securitypolicyviolation", (event) => blocked.push(event.blockedURI));

window.sent = [];
window.resumptions = 0;
window.WebSocket = class extends WebSocket {
  received = "";

  // A test sets these for a network that fails unnoticed.
  losesSent = false;
  losesReceived = false;

  /** The frames that wait, from the first one that contains `window.stallAt`. */
  stalled = [];

  constructor(...parameters) {
    super(...parameters);
    window.socket = this;

    this.addEventListener("message", (event) => {
      this.received += event.data;
      window.resumptions += event.data.startsWith("<resumed");
      if (this.losesReceived) event.stopImmediatePropagation();
    });
  }

  send(frame) {
    sent.push(frame);
    if (this.stalled.length || (window.stallAt && frame.includes(window.stallAt))) this.stalled.push(frame);
    else if (!this.losesSent) super.send(frame);
  }

  endStall() {
    delete window.stallAt;
    this.stalled.splice(0).forEach((frame) => super.send(frame));
  }
};

window.one = (selector) => document.querySelector(selector);
window.copies = (text) => [...document.querySelectorAll(".chat-msg__text")].filter((line) => line.innerText.includes(text)).length;
window.texts = (selector) => [...document.querySelectorAll(selector)].map((each) => each.textContent.trim()).sort().join();
window.failed = () => texts(".chat-msg:has(.chat-msg__error) .chat-msg__text");

/** Whether the node has answered the last query to an archive. That query ends the opening of a chat. */
window.hasCaughtUp = () => {
  const query = sent.findLast((frame) => frame.includes("queryid="));
  return socket.received.includes(query.match(/ id="(.*?)"/)[1]);
};

/** The records that an earlier call has found in IndexedDB. Converse writes with a delay, which a test's reload could beat. */
window.storedRecords = () => {
  indexedDB.open("converse-persistent").onsuccess = ({ target: { result: database } }) => {
    const account = [...database.objectStoreNames].find((name) => name.includes("localhost"));
    const request = database.transaction(account).objectStore(account).getAll();
    request.onsuccess = () => (window.stored = request.result);
    database.close();
  };
  return window.stored;
};
window.isStored = (text) => storedRecords()?.some((record) => record?.message === text);
window.hasStoredKeys = () => storedRecords().some((record) => record?.scram_keys);

window.attachPicture = () =>
  document.createElement("canvas").toBlob((picture) => {
    const chosen = new DataTransfer();
    chosen.items.add(new File([picture], "picture.png", { type: picture.type }));

    const input = one("converse-muc input.fileupload");
    input.files = chosen.files;
    input.dispatchEvent(new Event("change"));
  });

// Loads a URL as a script and as a worker, and counts the refusals.
window.refusals = 0;
window.loadAsScript = (src) => {
  const onerror = () => window.refusals++;
  document.documentElement.append(Object.assign(document.createElement("script"), { src, onerror }));
  new Worker(src).onerror = onerror;
};
