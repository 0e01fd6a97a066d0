"""slixmpp with slixmpp-omemo. It is a library, so this file is also its application."""

import asyncio
import hashlib
import logging
from collections import defaultdict
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, TypeVar

from omemo.storage import Just, Maybe, Nothing, Storage
from omemo.types import DeviceInformation, JSONType
from slixmpp import JID, ClientXMPP, Message, Presence
from slixmpp.plugins.base import register_plugin
from slixmpp.plugins.xep_0402.stanza import Conference
from slixmpp_omemo import XEP_0384

from .client import Client, Device, is_room
from .waiting import PATIENCE, in_loop, until

T = TypeVar("T")

XEPS = [45, 60, 77, 84, 191, 198, 223, 249, 280, 380, 402]
BOOKMARKS = "urn:xmpp:bookmarks:1"
PRIVATE_GROUP = {
    "muc#roomconfig_membersonly": True,
    "muc#roomconfig_persistentroom": True,
    "muc#roomconfig_publicroom": False,
    "muc#roomconfig_whois": "anyone",
}


class Keys(Storage):
    """The only state that survives a restart."""

    def __init__(self) -> None:
        super().__init__()
        self.values: dict[str, JSONType] = {}

    async def _load(self, key: str) -> Maybe[JSONType]:
        return Just(self.values[key]) if key in self.values else Nothing()

    async def _store(self, key: str, value: JSONType) -> None:
        self.values[key] = value

    async def _delete(self, key: str) -> None:
        self.values.pop(key, None)


class Omemo(XEP_0384):
    @property
    def storage(self) -> Storage:
        keys: Keys = self.config["keys"]
        return keys

    @property
    def _btbv_enabled(self) -> bool:
        return True

    async def _prompt_manual_trust(self, manually_trusted: frozenset[DeviceInformation], identifier: str | None) -> None:
        raise AssertionError("no key was verified, so slixmpp must trust all keys blindly")


register_plugin(Omemo)


def withhold_omemo2(pubsub: Any) -> None:
    """The plugin always publishes keys for OMEMO 2, which Converse then prefers, but it cannot read such messages."""
    publish = pubsub.publish

    async def publish_others(jid: JID, node: str, *arguments: object, **options: object) -> object:
        return None if node.startswith("urn:xmpp:omemo:2") else await publish(jid, node, *arguments, **options)

    pubsub.publish = publish_others


def run(request: Callable[[], Awaitable[T]]) -> T:
    """slixmpp sends a request when it is made, so that too must happen in the loop's thread."""

    async def make() -> T:
        return await request()

    return in_loop(make())


class Slixmpp(Client):
    xmpp: ClientXMPP

    def __init__(self, device: Device) -> None:
        super().__init__(device)
        self.keys = Keys()
        self.online = False
        self.texts: defaultdict[str, list[str]] = defaultdict(list)
        self.invitations: set[str] = set()
        self.avatars: dict[str, bytes] = {}
        self.errors: list[str] = []
        self.leaves: list[str] = []
        self.decrypting = asyncio.Lock()
        device.cleanup.callback(self.quit)

    def xep(self, number: int) -> Any:
        return self.xmpp[f"xep_{number:04}"]

    def start(self) -> None:
        run(self.log_in)

    async def log_in(self) -> None:
        self.xmpp = ClientXMPP(self.jid, self.device.password)
        self.xmpp.enable_direct_tls = False
        for number in XEPS:
            self.xmpp.register_plugin(f"xep_{number:04}")
        self.xmpp.register_plugin("xep_0384", {"keys": self.keys})
        withhold_omemo2(self.xep(60))
        on = self.xmpp.add_event_handler
        on("message", lambda message: self.receive(message, message["from"]))
        on("carbon_received", lambda copy: self.receive(copy["carbon_received"], copy["carbon_received"]["from"]))
        on("carbon_sent", lambda copy: self.receive(copy["carbon_sent"], copy["carbon_sent"]["to"]))
        on("message_error", lambda message: self.errors.append(str(message)))
        on("stream_error", lambda error: self.errors.append(str(error)))
        on("groupchat_invite", lambda message: self.invitations.add(message["from"].bare))
        on("groupchat_direct_invite", lambda message: self.invitations.add(str(message["groupchat_invite"]["jid"])))
        on("groupchat_presence", self.note_occupant)
        on("avatar_metadata_publish", self.fetch_avatar)

        self.xmpp.connect("127.0.0.1", self.device.port)
        await self.xmpp.wait_until("session_start", PATIENCE)
        self.online = True
        await self.xep(384).get_session_manager()
        # The plugin declares this before the session has its address, and so it is lost.
        self.xep(163).add_interest("eu.siacs.conversations.axolotl.devicelist")
        await self.xmpp.get_roster()
        await self.xep(280).enable()
        await self.xep(115).update_caps(broadcast=False)
        self.xmpp.send_presence()
        nodes = await self.xep(30).get_items(JID(self.jid))
        if any(node == BOOKMARKS for _, node, _ in nodes["disco_items"]["items"]):
            for item in (await self.xep(223).retrieve(BOOKMARKS))["pubsub"]["items"]:
                await self.join(item["id"])

    def quit(self) -> None:
        if self.online:
            self.online = False
            run(self.xmpp.disconnect)

    def add_contact(self, jid: str) -> None:
        self.xmpp.loop.call_soon_threadsafe(self.xmpp.send_presence_subscription, JID(jid))

    def accept_contact(self, jid: str) -> None:
        """slixmpp approves and returns every request by default."""

    def has_contact(self, jid: str) -> bool:
        roster = self.xmpp.client_roster
        return bool(roster.has_jid(jid) and roster[jid]["subscription"] == "both")

    def sees_online(self, jid: str) -> bool:
        return bool(self.xmpp.client_roster[jid].resources)

    def features(self, jid: str) -> set[str]:
        return set(run(lambda: self.xep(30).get_info(JID(jid)))["disco_info"]["features"])

    async def join(self, room: str) -> None:
        await self.xep(45).join_muc_wait(JID(room), self.user, maxstanzas=0, timeout=PATIENCE)

    def join_and_bookmark(self, room: str) -> None:
        in_loop(self.join(room))
        bookmark = Conference()
        bookmark["autojoin"] = True
        options = self.xep(4).make_form("submit")
        options.add_field("FORM_TYPE", "hidden", value="http://jabber.org/protocol/pubsub#publish-options")
        options.add_field("pubsub#max_items", value="max")
        run(lambda: self.xep(223).store(bookmark, BOOKMARKS, id=room, options=options))

    def make_group(self, room: str) -> None:
        self.join_and_bookmark(room)
        form = run(lambda: self.xep(45).get_room_config(JID(room)))
        form.set_values(PRIVATE_GROUP)
        run(lambda: self.xep(45).set_room_config(JID(room), form))

    def invite(self, room: str, jid: str) -> None:
        self.xmpp.loop.call_soon_threadsafe(self.xep(45).invite, JID(room), JID(jid))

    def accept_invitation(self, room: str) -> None:
        until(f"{self} has an invitation to {room}", lambda: room in self.invitations)
        self.join_and_bookmark(room)

    def note_occupant(self, presence: Presence) -> None:
        if presence["type"] == "unavailable":
            self.leaves.append(str(presence["from"]))

    def is_in(self, room: str) -> bool:
        return JID(room) in self.xep(45).get_joined_rooms() and self.user in self.xep(45).get_roster(JID(room))

    def open_chat(self, jid: str) -> None:
        """There is no window."""

    def say(self, jid: str, text: str) -> None:
        if self.uses_omemo:
            in_loop(self.encrypt_and_send(JID(jid), text))
        else:
            message = self.xmpp.make_message(JID(jid), text, mtype="groupchat" if is_room(jid) else "chat")
            self.xmpp.loop.call_soon_threadsafe(message.send)

    async def encrypt_and_send(self, jid: JID, text: str) -> None:
        message = self.xmpp.make_message(jid, text, mtype="chat")
        readers = {jid}
        if is_room(jid.bare):
            message["type"] = "groupchat"
            lists = [await self.xep(45).get_affiliation_list(jid, rank) for rank in ("owner", "admin", "member")]
            readers = {JID(reader) for listed in lists for reader in listed}
        encrypted, errors = await self.xep(384).encrypt_message(message, readers)
        assert not errors, f"{self} could not encrypt for all devices: {errors}"
        encrypted.send()

    def receive(self, message: Message, chat: JID) -> None:
        # Converse adds this for its own other device. The plugin would try it, and ignore the part for us.
        for part in message.xml.findall("{urn:xmpp:omemo:2}encrypted"):
            message.xml.remove(part)
        if self.xep(384).is_encrypted(message):
            self.xmpp.loop.create_task(self.decrypt(message, chat))
        elif not self.uses_omemo:
            self.texts[chat.bare].append(message["body"])

    async def decrypt(self, message: Message, chat: JID) -> None:
        async with self.decrypting:
            try:
                plain, _ = await self.xep(384).decrypt_message(message)
            except Exception as error:
                logging.getLogger(__name__).exception("%s could not decrypt %s", self, message)
                self.errors.append(f"could not decrypt a message from {chat}: {error!r}")
            else:
                self.texts[chat.bare].append(plain["body"])

    def decrypted(self, jid: str) -> list[str]:
        return self.texts[jid]

    def set_avatar(self, picture: Path) -> None:
        image = picture.read_bytes()
        metadata = {"id": hashlib.sha1(image).hexdigest(), "type": "image/png", "bytes": len(image)}
        run(lambda: self.xep(84).publish_avatar(image))
        run(lambda: self.xep(84).publish_avatar_metadata(metadata))

    async def fetch_avatar(self, event: Message) -> None:
        for info in event["pubsub_event"]["items"]["item"]["avatar_metadata"]["items"]:
            result = await self.xep(84).retrieve_avatar(event["from"], info["id"])
            self.avatars[event["from"].bare] = result["pubsub"]["items"]["item"]["avatar_data"]["value"]

    def avatar(self, jid: str) -> bytes | None:
        return self.avatars.get(jid)

    def block(self, jid: str) -> None:
        run(lambda: self.xep(191).block(JID(jid)))

    def change_password(self, password: str) -> None:
        run(lambda: self.xep(77).change_password(password))

    def screenshot(self, path: Path) -> None:
        """There is no window."""

    def shown_text(self) -> str:
        return "\n".join(self.errors)
