// A room's options, by topic. A form sends only what the admin has changed, so that another admin's edit stays.

import { call, get, path } from "../api.js";
import { ask, confirmLoss } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { checkbox, field, input, select, words } from "../ui/fields.js";
import { isLowered } from "../ui/format.js";
import { button, table } from "../ui/widgets.js";

/** @typedef {Record<string, string[]>} Values */
/**
 * @typedef {object} RoomOption
 * @property {string} name
 * @property {string} label
 * @property {"text" | "password" | "number" | "flag" | "one" | "many" | "words"} type
 * @property {string[]} [choices]
 */

const ROLES = ["moderator", "participant", "visitor"];
const SENDERS = ["anyone", "participants", "moderators", "affiliated", "none"];

/** @type {Record<string, RoomOption[]>} */
const TOPICS = {
  Description: [
    { name: "roomname", type: "text", label: "Name" },
    { name: "roomdesc", type: "text", label: "Description" },
    { name: "lang", type: "text", label: "Language tag" },
    { name: "contactjid", type: "words", label: "Owners listed as contacts" },
    { name: "logs", type: "text", label: "URL of public logs" },
  ],
  Access: [
    { name: "persistentroom", type: "flag", label: "Stays when empty" },
    { name: "publicroom", type: "flag", label: "Listed publicly" },
    { name: "membersonly", type: "flag", label: "Only members join" },
    { name: "allowinvites", type: "flag", label: "Members invite others" },
    { name: "joinrequests", type: "flag", label: "Others ask to join" },
    { name: "passwordprotectedroom", type: "flag", label: "Needs a password" },
    { name: "roomsecret", type: "password", label: "Password" },
    { name: "maxusers", type: "text", label: "Limit of occupants" },
    { name: "guests", type: "one", label: "Guests", choices: ["none", "visitors", "participants"] },
    { name: "siteonly", type: "one", label: "Other servers need membership", choices: ["default", "yes", "no"] },
  ],
  Privacy: [
    { name: "whois", type: "one", label: "Who sees real addresses", choices: ["moderators", "anyone"] },
    { name: "getmemberlist", type: "many", label: "Who reads the member list", choices: ROLES },
    { name: "presencebroadcast", type: "many", label: "Whose presence is shown", choices: [...ROLES, "none"] },
    { name: "showoccupants", type: "flag", label: "Outsiders see who is present" },
  ],
  Talk: [
    { name: "moderatedroom", type: "flag", label: "Newcomers need voice" },
    { name: "changesubject", type: "flag", label: "Participants change the subject" },
    { name: "reservednick", type: "flag", label: "Registered nicks must be used" },
    { name: "forwardmentions", type: "flag", label: "Absent members get mentions" },
    { name: "allowpm", type: "one", label: "Who sends private messages", choices: SENDERS },
    { name: "slow_mode_duration", type: "number", label: "Seconds between a person's messages" },
  ],
  Archive: [
    { name: "enablearchiving", type: "flag", label: "Messages are archived" },
    { name: "keeparchive", type: "flag", label: "The archive outlasts the room by a month" },
    { name: "archivesincemembership", type: "flag", label: "Members read nothing from before their membership" },
    { name: "archivedays", type: "number", label: "Days kept (0 for the service's limit)" },
    { name: "archivemessages", type: "number", label: "Messages kept (0 for all)" },
    { name: "historylength", type: "number", label: "History, at most" },
    { name: "defaulthistorymessages", type: "number", label: "History on joining" },
  ],
};

/** @param {string} room */
export async function optionSummary(room) {
  /** @type {{ options: Values }} */
  const { options: values } = await get(path`/rooms/${room}`);

  const rows = Object.entries(TOPICS).map(([topic, all]) => {
    const options = all.filter(({ name }) => name in values);
    const summary = options.flatMap((option) => describe(option, values[option.name])).join(" · ");
    const action = button("Edit", () => edit(room, topic, options, values), { subject: topic });
    return [el("b", { class: "topic" }, topic), summary || "None", action];
  });
  return table(["Topic", "Now", "Actions"], rows);
}

/** @param {RoomOption} option @param {string[]} values */
function describe({ type, label }, values) {
  const value = values.join(", ");
  if (type === "password" || value === "" || value === "0") return [];
  return [type === "flag" ? label : `${label}: ${value}`];
}

/** @param {string} room @param {string} topic @param {RoomOption[]} options @param {Values} old */
function edit(room, topic, options, old) {
  const fields = el("div", { class: "stack" }, ...options.map((option) => control(option, old[option.name])));

  // An untouched control can differ from the stored value too: the browser drops line breaks.
  const touched = new Set();
  fields.addEventListener("input", (event) => touched.add(/** @type {HTMLInputElement} */ (event.target).name));

  ask({
    title: `${topic} of ${room}`,
    fields,
    verb: "Save",
    async submit(form) {
      /** @type {Values} */
      const changes = {};
      for (const option of options.filter(({ name }) => touched.has(name))) {
        const values = read(option, form);
        if (values.join() !== old[option.name].join()) changes[option.name] = values;
      }
      if (!Object.keys(changes).length) return;
      if (changes.roomsecret?.[0] === "") changes.passwordprotectedroom = ["0"];

      await confirmLosses(old, changes);
      await call("PATCH", path`/rooms/${room}`, { options: changes }).catch(nameOptions);
    },
    done: "Saved.",
  });
}

/**
 * Puts the form's labels into an error, in the place of the protocol's names.
 * @param {Error} error
 */
function nameOptions(error) {
  const all = Object.values(TOPICS).flat();
  error.message = error.message.replace(/`?muc#roomconfig_(\w+)`?/g, (_, name) => `“${all.find((it) => it.name === name)?.label ?? name}”`);
  throw error;
}

/** @param {Values} old @param {Values} changes */
async function confirmLosses(old, changes) {
  if (changes.persistentroom?.[0] === "0") {
    await confirmLoss("Make the room temporary?", "Once it is empty, it is destroyed with its messages.", "Make temporary");
  }

  const keepsLess = ["archivedays", "archivemessages"].some((name) => changes[name] && isLowered(old[name][0], changes[name][0]));
  if (keepsLess) {
    await confirmLoss("Keep fewer messages?", "The room loses the archived messages that the new options exclude.", "Keep fewer");
  }
}

/** @param {RoomOption} option @param {string[]} values */
function control({ name, type, label, choices = [] }, values) {
  switch (type) {
    case "flag":
      return checkbox(label, name, values[0] === "1");
    case "one":
      return field(label, select(name, Object.fromEntries(choices.map((choice) => [choice, choice])), values[0]));
    case "many": {
      const boxes = choices.map((choice) => checkbox(choice, name, values.includes(choice), choice));
      return el("fieldset", {}, el("legend", {}, label), el("div", { class: "choices" }, boxes));
    }
    case "number":
      return field(label, input(name, { type, value: values[0], min: 0, required: true }));
    default:
      // A room's password is plain text here, or the browser would fill in the admin's own.
      return field(label, input(name, { value: values.join(" ") }));
  }
}

/** @param {RoomOption} option @param {FormData} form */
function read({ name, type }, form) {
  if (type === "flag") return [form.has(name) ? "1" : "0"];
  return type === "words" ? words(form, name) : form.getAll(name).map(String);
}
