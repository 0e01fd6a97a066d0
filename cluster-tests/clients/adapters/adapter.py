"""What the adapters in Python share. `../README.md` has the protocol."""

import asyncio
import logging
import os
import sys

JID, PASSWORD, ROOM, NICK = (os.environ[name] for name in ("JID", "PASSWORD", "ROOM", "NICK"))
PORT = int(os.environ["PORT"])

logging.basicConfig(level=logging.DEBUG, format="%(asctime)s %(message)s")


def tell(*words):
    print(*words, flush=True)


async def serve(say):
    """Has the client say each line of standard input, until that ends."""
    while text := (await asyncio.to_thread(sys.stdin.readline)).strip():
        say(text)
        tell("said", text)
