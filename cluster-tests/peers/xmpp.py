"""A client that sends only what a test tells it to."""

import asyncio
import ssl
from base64 import b64encode
from itertools import count
from typing import Self
from xml.etree.ElementTree import Element

from .lab import PASSWORD, WAIT_SECONDS_MAX
from .stream import Stream, body, codes, shown

JOIN = "<x xmlns='http://jabber.org/protocol/muc'><history maxstanzas='0'/></x>"
IDS = count()


class Client(Stream):
    jid: str
    resumption_id: str | None = None
    # All since resumption was enabled.
    stanzas_sent: list[str]

    @classmethod
    async def connect(cls, host: str, domain: str, has_tls: bool = False) -> Self:
        port, tls, server_name = (5223, ssl.create_default_context(cafile="ca.pem"), domain) if has_tls else (5222, None, None)
        _, client = await asyncio.get_running_loop().create_connection(cls, host, port, ssl=tls, server_hostname=server_name)
        await client.greet(domain)
        return client

    @classmethod
    async def register(cls, host: str, account: str, domain: str) -> None:
        """Creates the account unless it exists (XEP-0077)."""
        client = await cls.connect(host, domain)
        fields = f"<username>{account}</username><password>{PASSWORD}</password>"
        await client.request("set", None, f"<query xmlns='jabber:iq:register'>{fields}</query>")
        client.close()

    @classmethod
    async def authenticate(cls, host: str, jid: str, has_tls: bool) -> Self:
        account, domain = jid.partition("/")[0].split("@")
        client = await cls.connect(host, domain, has_tls)
        client.jid = jid
        response = b64encode(f"\0{account}\0{PASSWORD}".encode()).decode()
        client.send(f"<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{response}</auth>")
        await client.element("success")
        await client.greet(domain)
        return client

    @classmethod
    async def log_in(cls, host: str, jid: str, has_tls: bool = False) -> Self:
        client = await cls.authenticate(host, jid, has_tls)
        resource = f"<resource>{jid.partition('/')[2]}</resource>"
        await client.result("set", None, f"<bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'>{resource}</bind>")
        return client

    async def greet(self, domain: str) -> None:
        await self.open(f"xmlns='jabber:client' version='1.0' to='{domain}'")
        await self.element("features")

    async def enable_resumption(self) -> None:
        self.send("<enable xmlns='urn:xmpp:sm:3' resume='true'/>")
        self.resumption_id = (await self.element("enabled")).get("id")
        self.stanzas_received = 0
        self.stanzas_sent = []

    def send(self, text: str) -> None:
        if self.resumption_id and text.startswith(("<message", "<presence", "<iq")):
            self.stanzas_sent.append(text)
        super().send(text)

    def acknowledge(self) -> None:
        if self.resumption_id:
            self.send(f"<a xmlns='urn:xmpp:sm:3' h='{self.stanzas_received}'/>")

    async def resume(self, host: str) -> Self:
        client = await self.authenticate(host, self.jid, has_tls=True)
        client.unread.extend(self.unread)
        client.stanzas_received = self.stanzas_received
        client.send(f"<resume xmlns='urn:xmpp:sm:3' previd='{self.resumption_id}' h='{self.stanzas_received}'/>")
        handled = int((await client.element("resumed")).attrib["h"])

        client.resumption_id = self.resumption_id
        client.stanzas_sent = self.stanzas_sent[:handled]
        # The node writes new stanzas only after the client has answered it.
        client.acknowledge()
        for stanza in self.stanzas_sent[handled:]:
            client.send(stanza)
        return client

    async def request(self, kind: str, to: str | None, payload: str, seconds: float = WAIT_SECONDS_MAX) -> Element | None:
        mark, receiver = f"iq{next(IDS)}", f" to='{to}'" if to else ""
        self.send(f"<iq type='{kind}' id='{mark}'{receiver}>{payload}</iq>")
        return await self.take(lambda stanza: stanza.get("id") == mark, seconds)

    async def result(self, kind: str, to: str | None, payload: str) -> Element:
        answer = await self.request(kind, to, payload)
        assert answer is not None, f"{to} did not answer {payload}"
        assert answer.get("type") == "result", shown(answer)
        return answer

    async def pings(self, to: str, seconds: float) -> bool:
        answer = await self.request("get", to, "<ping xmlns='urn:xmpp:ping'/>", seconds)
        return answer is not None and answer.get("type") == "result"

    async def join(self, room: str, nick: str) -> None:
        self.send(f"<presence to='{room}/{nick}'>{JOIN}</presence>")
        await self.expect(f"the own presence in {room}", lambda got: got.get("from") == f"{room}/{nick}" and "110" in codes(got))

    def say(self, to: str, text: str, kind: str = "groupchat") -> None:
        self.send(f"<message to='{to}' type='{kind}' id='m{next(IDS)}'><body>{text}</body></message>")

    async def hear(self, text: str) -> Element:
        return await self.expect(f"`{text}` for {self.jid}", lambda stanza: body(stanza) == text)

    def texts(self) -> list[str]:
        return [text for stanza in self.unread if (text := body(stanza))]

    async def archive(self, room: str) -> list[str]:
        """The texts of all messages of a room (XEP-0313)."""
        assert await self.queries_archive(room, WAIT_SECONDS_MAX), f"{room} did not give its archive"
        results = [result for stanza in self.unread for result in stanza.iterfind("{*}result")]
        texts = {result.get("id"): result.findtext(".//{*}body", "") for result in results}
        self.unread.clear()
        return list(texts.values())

    async def queries_archive(self, room: str, seconds: float) -> bool:
        """Asks for one page after the other. Returns whether all came."""
        after = ""
        while True:
            page = f"<set xmlns='http://jabber.org/protocol/rsm'><max>250</max>{after}</set>"
            answer = await self.request("set", room, f"<query xmlns='urn:xmpp:mam:2'>{page}</query>", seconds)
            if answer is None or answer.get("type") != "result":
                return False
            if answer.find("{*}fin[@complete='true']") is not None:
                return True
            after = f"<after>{answer.findtext('.//{*}last')}</after>"
