// What the people of onboarding.rs do in their tabs. It runs after web_chat_probe.js, and before the scripts of each page.

/** Below the timeout of chromium.rs, so that a failure names its condition. */
const LIMIT_MS = 60_000;

const POLL_MS = 50;

const PASSWORD = "password";

const INPUT = "converse-muc .chat-textarea";

/** Converse asks for its sponsors' logos, which the policy is meant to block. */
const LOGOS = "https://conversejs.org/media/logos/";

// Breaks the first attempt to resume, as an overloaded cluster would.
let resumeAttempts = 0;
window.WebSocket = class extends WebSocket {
  send(frame) {
    if (frame.startsWith("<resume") && ++resumeAttempts === 1) this.close();
    else super.send(frame);
  }
};

/** What the person does next, or the action's end. */
let step = Promise.withResolvers();

/** The test takes each step, and then calls this. */
let goOn = () => {};

window.begin = (action, values) => {
  goOn = () => perform(action, values).then((result) => step.resolve({ result }), (error) => step.reject(error));
};

window.nextStep = () => {
  step = Promise.withResolvers();
  goOn();
  return step.promise;
};

/** Has the test click an element, and then type. */
function click(element, text) {
  document.querySelector("[data-clicked]")?.removeAttribute("data-clicked");
  element.dataset.clicked = "";

  return new Promise((resolve) => {
    goOn = resolve;
    step.resolve({ click: true, text });
  });
}

async function perform(action, values) {
  const result = await { ...inConsole, ...inModeration, ...inInvitation, ...inChat }[action](...values);

  const violations = blocked.filter((url) => !url.startsWith(LOGOS));
  if (violations.length) throw new Error(`the policy has blocked ${violations}`);
  if (one("#injected")) throw new Error("a user's text has become HTML");
  return result;
}

const inConsole = {
  async logInToConsole(name) {
    await audit();
    await submit("Log in", { name, password: PASSWORD });
    await find(".verdict", "survives the loss of");
  },

  async createGroup(name, room) {
    await visit("Groups");
    await press("New group");
    await audit();
    await submit("Create group", { name, room });
    await find("h1", name);
    await find("td", `${room}@`);
  },

  async invite(name) {
    await press("Invite");
    await submit("Make link", { name });
    const link = await find("dialog [name=link]");
    await audit();
    await press("Done");
    return link.value;
  },

  async auditSections() {
    for (const link of all("nav a")) {
      await visit(link.textContent);
      await audit();
    }

    await visit("People", "admin@localhost");
    await audit();
  },

  async changeRetention() {
    await visit("Settings");
    await find("h2", "Uploaded files");
    await find(".retention", "Messages are kept forever.");
    await find(".retention", "Uploaded files are kept as long as messages.");
    await find(".retention", "at most 2 GiB or 5,000 files");

    await press("Change the retention of messages");
    await audit();
    await click(await find("dialog [name=value]"), "90 days\n");
    await find("dialog h2", "Lower archive_days to 90 days?");
    await press("Lower and delete");
    await find(".retention", "Messages are kept for 90 days.");

    await press("Edit files_days");
    await click(await find("dialog [name=value]"), "2 weeks\n");
    await find("dialog h2", "Lower files_days to 14 days?");
    await press("Lower and delete");
    await find(".retention", "Uploaded files are kept for 14 days.");
  },

  async watchCluster() {
    await visit("Cluster");
    await find(".totals", "3 of 3");
  },

  async seeNodeDown(node) {
    await find(".node.bad", `Node ${node}`);
    await find(".verdict", "The cluster works, but");
    await audit();
  },

  async retract(room, text) {
    await visit("Moderation", room);
    const row = await find("tr", text);
    await audit();

    await click(row.querySelector("[aria-label^=Retract]"));
    await find("dialog blockquote", text);
    await submit("Retract");
    await gone("tr", text);
  },

  async rename(name, full_name) {
    await visit("People", `${name}@localhost`);
    await press("Edit name");
    await audit();
    await submit("Save", { full_name });
    await find("[data-column='Full name']", full_name);

    await visit("People");
    await find("[data-column=Account]", full_name);
    await audit();
  },

  async removeMember(group, name) {
    await visit("Groups", group);
    await audit();
    await press(`Remove ${name}@localhost`);
    await submit("Remove");
    await find(".heading", "1 member.");
  },

  async findInTrail(actor, text) {
    await visit("Audit");
    for (const [label, value] of Object.entries({ Actor: actor, Action: text })) {
      await click(await find(`input[aria-label^=${label}]`), value);
    }

    await until("one row", () => all("tbody tr").length === 1);
    await find("[data-column=Action]", text);
    await audit();
  },

  async lockOut(name) {
    await visit("People");
    await press(`Lock out devices ${name}@localhost`);
    await find("dialog li", "OMEMO");
    await audit();
    await submit("Lock out devices");
    await find("dialog [name=link]");
    await press("Done");
  },

  async inviteFromSheet(group, fullName) {
    await visit("Invitations");
    await press("Invite from a spreadsheet");
    await audit();
    const chosen = new DataTransfer();
    chosen.items.add(new File([`login,full name,group\ncy,${fullName},${group}\ndan,,\neve,,${fullName}`], "staff.csv"));
    one("dialog [type=file]").files = chosen.files;
    await submit("Check rows");
    await find("[data-column='Full name']", fullName);
    await audit();

    const saved = catchDownloads();
    loseResponse("dan@localhost");
    await press("Make links");
    await find("[role=alert]", "Stopped at line 3");
    await submit("Make links");
    await find("dialog h2", "Made 2 links");
    await find("dialog td", "There is no group");
    await audit();
    await press("Done");

    const [partial, whole] = await Promise.all(saved);
    if (!partial.includes("/join#") || !whole.startsWith(partial) || !whole.includes("dan@")) throw new Error(partial + whole);
  },

  async seeOccupants(room, ...nicks) {
    await visit("Rooms", room);
    await until(`only ${nicks}`, () => String(all("[data-column=Nick]").map((cell) => cell.textContent)) === String(nicks));
    await audit();
  },
};

const inModeration = {
  async followReport(words, sender) {
    await submit("Log in", { name: "admin", password: PASSWORD });
    await visit("Moderation");
    await find("td", words);
    await audit();

    await press("Show messages reported by user@localhost");
    const link = await find("dialog a", sender);
    await audit();
    await click(link);
    await find("h1", sender);
  },

  async previewPurge(total) {
    await press("Find messages");
    await find("b", `Found ${total}.`);
    await audit();
  },

  async banEverywhere(reason) {
    await press("Ban everywhere");
    await audit();
    await submit("Ban", { reason });
    await find(".badge.bad", "banned");
  },

  async purge(total) {
    await press("Retract all");
    await audit();
    await submit("Retract");
    await find("#notice", `Retracted ${total}.`);
  },

  async previewFile(uploader) {
    await press("Delete file");
    await find("dialog", `uploaded by ${uploader}`);
    await find("dialog .banner", "has not uploaded");
    await audit();
    await press("Cancel");
  },

  async deleteFile(url) {
    await visit("Moderation");
    await press("Delete a file");
    await submit("Find file", { url });
    await submit("Delete");
  },

  async liftBan(sender) {
    await audit();
    await press(`Lift ban of ${sender}`);
    await submit("Lift ban");
    await find(".empty", "No address is banned");
  },
};

const inInvitation = {
  async createAccount(name, password) {
    await find("#preview", `${name}@localhost`);
    await audit();

    await click(one("#password"), `${password}\n`);
    await find("h1", "Your account is ready");
    await audit();
  },
};

const inChat = {
  async awaitKeys() {
    await find(INPUT);
    for (const node of ["devices", "bundles"]) {
      await until(`the OMEMO ${node}`, () => socket.received.includes(`<publish node='urn:xmpp:omemo:2:${node}'`));
    }

    // A sender picks a prekey at random, so the talk below would fail only once in 100 runs.
    if (sent.some((frame) => /(<pk id|preKeyId)="0"/.test(frame))) throw new Error("a bundle has the unusable prekey 0");
  },

  async findColleague(group, name) {
    await find(".open-room", group);
    await find(`.roster-group:has(.both.online [data-jid^=${name}])`, group);
    await find(".occupant-nick", name);
  },

  async seeName(name) {
    await find(".open-chat", name);
    await find(".occupant-nick", name);
  },

  async turnOmemoOn() {
    await click(await find(".toggle-omemo[data-disabled=false]"));
    await find(".toggle-omemo .fa-lock");
  },

  async say(text) {
    await click(await find(INPUT), `${text}\n`);
    await inChat.read(text);
  },

  async read(text) {
    await until(`copies(${text}) === 1`, () => copies(text) === 1);
  },

  async decrypt(text) {
    await inChat.read(text);
    await find("[data-encrypted=true] .chat-msg__text", text);
  },

  async awaitReconnection() {
    // Converse joins again, whether or not it has resumed. The subject ends a join.
    await until("the return to the room", () => resumeAttempts > 1 && socket.received.includes("<subject"));
  },

  async seeRetraction(text) {
    await find(".retraction");
    await gone(".chat-msg", text);
  },

  async loseRoom() {
    await find(".disconnect-msg", "You have been removed");
    await gone(INPUT);
  },

  async loseColleague(name) {
    await gone(`.open-chat[data-jid^=${name}]`);
  },
};

/** Returns a list that gets the text of each file that the page saves, in place of the disk. */
function catchDownloads() {
  const texts = [];
  URL.createObjectURL = (blob) => {
    texts.push(blob.text());
    return "blob:caught";
  };
  return texts;
}

/** The next call whose body has this text takes effect, but fails. */
function loseResponse(text) {
  const original = window.fetch;
  window.fetch = async (url, options) => {
    const response = await original(url, options);
    if (!options.body?.includes(text)) return response;

    window.fetch = original;
    throw new TypeError("connection reset");
  };
}

/** Follows links of the console. Each leads to a page that has the link's text in its heading. */
async function visit(...labels) {
  for (const label of labels) {
    await press(label);
    await find("h1", label.split("@")[0]);
  }
}

/** Fills in a form, and waits until it has closed. */
async function submit(label, fields = {}) {
  const button = await control(label);
  for (const [name, value] of Object.entries(fields)) await click(button.form.elements[name], value);

  await click(button);
  await until(`the end of "${label}"`, () => !button.isConnected);
}

async function press(label) {
  await click(await control(label));
}

/** An open dialog covers the other controls. */
function control(label) {
  const controls = () => all(one("dialog") ? "dialog[open] button" : "a, button");
  return until(`"${label}"`, () => controls().find((element) => (element.ariaLabel ?? element.textContent.trim()) === label));
}

async function audit() {
  await gone("[aria-busy], .failure");

  // With `preload`, axe-core would fetch styles, against the policy.
  const { violations } = await axe.run({ resultTypes: ["violations"], preload: false });
  const grave = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
  if (grave.length) throw new Error(`${document.title}: ${grave.map(({ help, nodes }) => `${help}: ${nodes[0].html}`)}`);
}

function find(selector, text = "") {
  return until(`${selector} ${text}`, () => all(selector, text)[0]);
}

function gone(selector, text = "") {
  return until(`the end of ${selector} ${text}`, () => all(selector, text).length === 0);
}

/** The visible elements that contain the text. */
function all(selector, text = "") {
  return [...document.querySelectorAll(selector)].filter((each) => each.textContent.includes(text) && each.checkVisibility());
}

async function until(what, condition) {
  const deadline = performance.now() + LIMIT_MS;
  while (performance.now() < deadline) {
    const result = condition();
    if (result) return result;
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  throw new Error(`timed out waiting for ${what}\n${document.body.innerText}`);
}
