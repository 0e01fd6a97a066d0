"""slixmpp over STARTTLS. The program connects again, and the plugin for XEP-0198 resumes."""

import asyncio
import os

import slixmpp

from adapter import JID, NICK, PASSWORD, PORT, ROOM, serve, tell


async def main():
    client = slixmpp.ClientXMPP(JID, PASSWORD)
    client.ca_certs = os.environ["SSL_CERT_FILE"]
    client.register_plugin("xep_0045")
    client.register_plugin("xep_0198")

    def connect(_=None):
        client.connect("127.0.0.1", PORT)

    async def enter(_):
        tell("bound")
        await client.plugin["xep_0045"].join_muc_wait(slixmpp.JID(ROOM), NICK)

    client.add_event_handler("session_start", enter)
    client.add_event_handler("session_resumed", lambda _: tell("resumed"))
    client.add_event_handler("groupchat_message", lambda message: tell("heard", message["body"]))
    client.add_event_handler("disconnected", connect)
    connect()
    await serve(lambda text: client.send_message(ROOM, text, mtype="groupchat"))


asyncio.run(main())
