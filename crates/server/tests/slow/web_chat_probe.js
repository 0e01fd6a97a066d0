// Runs before the scripts of the web chat, and records what the test asserts.

window.blocked = [];
addEventListener("securitypolicyviolation", (event) => blocked.push(event.blockedURI));

window.sent = [];
window.resumptions = 0;
window.WebSocket = class extends WebSocket {
  constructor(...parameters) {
    super(...parameters);
    window.socket = this;
    this.addEventListener("message", ({ data }) => (window.resumptions += data.startsWith("<resumed")));
  }

  send(frame) {
    sent.push(frame);
    super.send(frame);
  }
};

window.one = (selector) => document.querySelector(selector);
window.copies = (text) => [...document.querySelectorAll(".chat-msg__text")].filter((line) => line.innerText.includes(text)).length;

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
