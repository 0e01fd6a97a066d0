"""A TCP balancer on loopback that can lose bytes and cut connections."""

import asyncio
from contextlib import suppress

TO_CLIENT, TO_NODE = "to the client", "to the node"


class Balancer:
    def __init__(self, target, port=0):
        self.target = target  # host and port for new connections
        self.port = port  # 0 for any free port
        self.lost = {}  # for each direction that loses its bytes, how many it has lost
        self.writers = set()

    async def __aenter__(self):
        self.server = await asyncio.start_server(self.serve, "127.0.0.1", self.port)
        self.port = self.server.sockets[0].getsockname()[1]
        return self

    async def __aexit__(self, *_):
        self.server.close()
        self.cut()

    def lose(self, direction):
        """Drops all bytes in this direction until the cut. Neither side notices."""
        self.lost[direction] = 0

    def cut(self):
        for writer in self.writers:
            writer.transport.abort()
        self.writers.clear()
        self.lost = {}

    async def serve(self, from_client, to_client):
        self.writers.add(to_client)
        from_node, to_node = await asyncio.open_connection(*self.target)
        self.writers.add(to_node)
        await asyncio.gather(self.carry(from_client, to_node, TO_NODE), self.carry(from_node, to_client, TO_CLIENT))

    async def carry(self, reader, writer, direction):
        with suppress(ConnectionError):
            while (data := await reader.read(65536)) and not writer.is_closing():
                if direction in self.lost:
                    self.lost[direction] += len(data)
                else:
                    writer.write(data)
                    await writer.drain()
        if direction not in self.lost:
            writer.close()
