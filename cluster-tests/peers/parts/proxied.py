"""The ports for remotes in the shipped HAProxy configuration. `losses` has the cases with faults under talk."""

import asyncio
import signal

from .. import haproxy
from ..cluster import FEW_SHARDS
from ..crowd import Crowd
from ..lab import SECRET, WAIT_SECONDS_MAX, Lab, until, write
from ..network import DIRECT_TLS, NODES
from ..servers import CROWD, Server
from ..sites import WAYS, Side, Site


async def run(lab: Lab) -> None:
    components = {"component_listen": ["0.0.0.0:5347"], "components_file": write("components", f"{CROWD} {SECRET}\n")}
    site = Site(lab, Server("prosody"), WAYS["s2s"] | FEW_SHARDS | haproxy.SETTINGS["s2s"] | components)
    await site.start(ours=Side(service=DIRECT_TLS), has_haproxy=True)
    await site.connected()

    component = Crowd()
    await component.connect(haproxy.ADDRESS)
    await component.fill([(1, await site.cluster.create_room("hall"))])

    # The host would wait for a stream header. But this client is no node, so HAProxy closes its connection.
    reader, writer = await asyncio.open_connection(haproxy.ADDRESS, 5348)
    assert await asyncio.wait_for(reader.read(), WAIT_SECONDS_MAX) == b""
    writer.close()

    # With all nodes frozen, only HAProxy can end the stream.
    assert not component.is_closed
    for node in NODES:
        site.cluster.processes[node].send_signal(signal.SIGSTOP)
    await until("HAProxy to cut the component's stream", component.closed.is_set)
