"""aioxmpp over STARTTLS. The library connects again and resumes by itself."""

import asyncio

import aioxmpp

from adapter import JID, NICK, PASSWORD, PORT, ROOM, serve, tell


async def nothing_found(*_, **__):
    return []


async def main():
    # If the balancer fails, aioxmpp would ask DNS for another way in.
    aioxmpp.node.discover_connectors = nothing_found
    balancer = ("127.0.0.1", PORT, aioxmpp.connector.STARTTLSConnector())
    client = aioxmpp.Client(aioxmpp.JID.fromstr(JID), aioxmpp.make_security_layer(PASSWORD), override_peer=[balancer])
    client.on_stream_established.connect(lambda: tell("bound"))
    client.on_stream_resumed.connect(lambda: tell("resumed"))
    room, _ = client.summon(aioxmpp.MUCClient).join(aioxmpp.JID.fromstr(ROOM), NICK)
    room.on_message.connect(lambda message, *_, **__: tell("heard", message.body.any()))

    def say(text):
        message = aioxmpp.Message(aioxmpp.MessageType.GROUPCHAT)
        message.body[None] = text
        room.send_message(message)

    client.start()
    await serve(say)


asyncio.run(main())
