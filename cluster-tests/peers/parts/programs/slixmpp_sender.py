"""slixmpp_sender.py JID PASSWORD RECEIVER TEXT TLS_VERSION: sends one message, and prints the SASL mechanism of its login."""

import ssl
import sys

from slixmpp import JID, ClientXMPP


def main(jid: str, password: str, receiver: str, text: str, tls_version: str) -> None:
    client = ClientXMPP(jid, password)
    client.ssl_context.maximum_version = ssl.TLSVersion[tls_version]

    def send(_: object) -> None:
        print(client["feature_mechanisms"].mech.name)
        client.send_message(JID(receiver), text, mtype="chat")
        client.disconnect()

    client.add_event_handler("session_start", send)
    client.connect()
    client.loop.run_until_complete(client.disconnected)


main(*sys.argv[1:])
