// Runs in the page before its own script. It reads the page, and injects faults between the page and its WebSockets.

window.text = (selector) => document.querySelector(selector).textContent;
window.all = (selector) => [...document.querySelectorAll(selector)];
/** How many lines of the three chat logs end with this text. */
window.copies = (end) => all(".log p").filter((line) => line.textContent.endsWith(end)).length;

/** Every frame that the page has received. */
window.received = [];
/** Discards what the page sends on its current connections to this URL. */
window.mute = (url) => sockets.filter((socket) => socket.url === url).forEach((socket) => (socket.send = () => {}));

const sockets = [];
const fired = new Set();
/** All faults hit one socket. Elsewhere than the drop, a duplicate would make a client acknowledge more than was sent. */
let victim;

window.WebSocket = class extends WebSocket {
  constructor(...parameters) {
    super(...parameters);
    sockets.push(this);
    this.addEventListener("message", (event) => {
      if (!event.isTrusted) return;
      event.stopImmediatePropagation();
      received.push(event.data);
      for (const data of this.tamper(event.data)) this.dispatchEvent(new MessageEvent("message", { data }));
    });
  }

  /** A message such as "fault:drop" triggers its fault once. */
  tamper(frame) {
    const fault = /<body>fault:(\w+)</.exec(frame)?.[1];
    if (this.held?.length && frame.includes("<body>")) return [frame, ...this.held.splice(0)];
    if (!fault || fired.has(fault)) return [frame];
    victim ??= this;
    if (victim !== this) return [frame];
    fired.add(fault);
    if (fault === "delay") this.held = [frame];
    return fault === "double" ? [frame, frame] : [];
  }
};
