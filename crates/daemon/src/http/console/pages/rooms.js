// The page "Rooms": all rooms.

import { call, getPage } from "../api.js";
import { accountJid, roomDomains } from "../session.js";
import { ask } from "../ui/dialog.js";
import { field, input, optional, searchBox, select, text } from "../ui/fields.js";
import { localPart, number } from "../ui/format.js";
import { pagedList } from "../ui/loader.js";
import { badge, button, card, empty, heading, itemAddress, itemLink, row, small } from "../ui/widgets.js";
import { PRIVATE_ROOM, roomNameFields } from "./room_actions.js";

const PUBLIC_ROOM = { persistentroom: ["1"], membersonly: ["0"], publicroom: ["1"] };

export function roomsPage() {
  const action = button("New room", newRoom, { kind: "primary" });
  return [heading("Rooms", `The rooms at ${roomDomains().join(", ")}.`, action), roomDirectory("rooms")];
}

/** @param {string} section Where the links lead. */
export function roomDirectory(section) {
  const search = searchBox("Address starts with", () => list.restart());
  const list = pagedList({
    columns: ["Room", "Occupants", "Traits"],
    fetch: (paging) => getPage("/rooms", "rooms", { ...paging, prefix: search.value.trim() }),
    /** @param {{ room: string, title?: string, occupants: number, persistent: boolean, traits: string[] }} line */
    cells: ({ room, title, occupants, persistent, traits }) => [
      [itemLink(section, room, localPart(room)), title && small(title)],
      number(occupants),
      row([persistent ? "persistent" : "temporary", ...traits].map((trait) => badge(trait))),
    ],
    whenEmpty: () =>
      search.value
        ? empty("No room matches")
        : empty("No rooms yet", "A new group comes with its room. People can also create rooms from their clients."),
  });
  return card("All rooms", list.element, search);
}

function newRoom() {
  ask({
    title: "New room",
    fields: [
      roomNameFields(),
      field("Access", select("access", { private: "Private: only members join", public: "Public: listed, and anyone joins" })),
      field("Owner (optional)", input("owner"), "An account that can manage the room from its client."),
    ],
    verb: "Create room",
    async submit(form) {
      const owner = optional(form, "owner");
      const options = { ...(form.get("access") === "private" ? PRIVATE_ROOM : PUBLIC_ROOM), roomname: [text(form, "title")] };

      /** @type {{ room: string }} */
      const { room } = await call("POST", "/rooms", { name: text(form, "room"), owner: owner && accountJid(owner), options });
      location.hash = itemAddress("rooms", room);
    },
    done: "Created the room.",
  });
}
