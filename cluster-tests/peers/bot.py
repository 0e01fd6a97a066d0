"""python -m peers.bot DOMAIN SECRET HOST ROOM: a slixmpp component that joins a room once, and answers "echo TEXT"."""

import logging
import sys

from slixmpp import JID, ComponentXMPP, Message

# A node closes the connection at once while there is no gateway.
RECONNECT_SECONDS = 0.5


def main(domain: str, secret: str, host: str, room: str) -> None:
    bot, own = ComponentXMPP(domain, secret, host, 5347), JID(f"echo@{domain}/bot")

    def join(_: object) -> None:
        bot.send_raw(f"<presence from='{own}' to='{room}/echo'><x xmlns='http://jabber.org/protocol/muc'/></presence>")

    def answer(message: Message) -> None:
        if message["body"].startswith("echo "):
            to = JID(room) if message["type"] == "groupchat" else message["from"]
            bot.send_message(to, message["body"].removeprefix("echo "), mtype=message["type"], mfrom=own)

    bot.register_plugin("xep_0199")
    bot.add_event_handler("session_start", join, disposable=True)
    bot.add_event_handler("message", answer)
    bot.add_event_handler("disconnected", lambda _: bot.loop.call_later(RECONNECT_SECONDS, bot.connect))
    bot.connect()
    bot.loop.run_forever()


logging.basicConfig(level=logging.DEBUG, format="%(asctime)s %(message)s")
main(*sys.argv[1:])
