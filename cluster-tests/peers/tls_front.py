"""Stands before the peer's port for direct TLS, as a load balancer does. The peer then sees no client certificate."""

import asyncio
import math
import ssl
from contextlib import closing, suppress
from functools import partial

from . import certificates
from .network import DIRECT_TLS, PEER
from .servers import DOMAIN
from .sites import PEER_DOMAINS

SERVICE = (DIRECT_TLS[0], 5271)


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, bytes_per_second: float) -> None:
    with closing(writer), suppress(OSError):
        while data := await reader.read(8192):
            writer.write(data)
            await writer.drain()
            await asyncio.sleep(len(data) / bytes_per_second)


async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, bytes_per_second: float) -> None:
    tls = ssl.create_default_context(cafile="peer.pem")
    tls.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    tls.check_hostname = False
    from_peer, to_peer = await asyncio.open_connection(PEER, DIRECT_TLS[1], ssl=tls, server_hostname=DOMAIN)
    with suppress(asyncio.CancelledError):
        await asyncio.gather(copy(reader, to_peer, bytes_per_second), copy(from_peer, writer, math.inf))


async def start(bytes_per_second: float = math.inf) -> None:
    certificates.issue("front", PEER_DOMAINS)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain("front.pem", "front.key")
    await asyncio.start_server(partial(forward, bytes_per_second=bytes_per_second), PEER, SERVICE[1], ssl=tls)
