"""Prosody and ejabberd, with the accounts of the scenarios."""

import asyncio
import platform
import re
import subprocess
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from .lab import listening, spawn, until, write_settings
from .network import PEER
from .xmpp import Client

SERVERS = ("prosody", "ejabberd")
ACCOUNTS = ("user", "user2", "user3", "admin")

# As in `settings/`.
DOMAIN = "site.example"
OWN_ROOMS = "rooms.site.example"
HALLS = "halls.site.example"
CROWD = "crowd.example"
LISTS = "lists.example"

PUBSUB = {
    "prosody": f'Component "{LISTS}" "pubsub"\nadmins = {{ "admin@{DOMAIN}" }}\npubsub_max_items = 1000\nstorage = "memory"',
    "ejabberd": f"mod_pubsub: {{host: {LISTS}, plugins: [flat], max_items_node: 1000}}",
}

# Makes ejabberd log all XML, also in a burst.
LOG_XML = """
    xmpp:set_config([{debug, true}]),
    Lossless = #{burst_limit_enable => false, sync_mode_qlen => 100000, drop_mode_qlen => 100000, flush_qlen => 100000},
    [logger:update_handler_config(Id, config, Lossless) || Id <- logger:get_handler_ids()].
"""


@dataclass
class Server:
    name: str
    # Without dialback, only SASL EXTERNAL can prove a stream.
    has_dialback: bool = False
    # How long ejabberd bounces stanzas after a failed handshake. This is its default.
    retry_seconds_max: int = 300
    has_room_archives: bool = False
    has_lists: bool = False
    # From servers and components. This is Prosody's default.
    stanza_bytes_max: int = 524_288
    # Only Prosody.
    has_push: bool = False
    validates_senders: bool = True
    # Only ejabberd.
    logs_xml: bool = False
    process: subprocess.Popen[bytes] = field(init=False)

    async def start(self) -> None:
        Path("data").mkdir(exist_ok=True)
        self.process = spawn(self.name, *self.prepare())
        for port in 5222, 5269, 5347:
            await until(f"{self.name} to listen", partial(listening, PEER, port))
        for account in ACCOUNTS:
            await Client.register(PEER, account, DOMAIN)

    async def kill(self) -> None:
        self.process.kill()
        await asyncio.to_thread(self.process.wait)

    async def log_in(self, account: str, resource: str) -> Client:
        return await Client.log_in(PEER, f"{account}@{DOMAIN}/{resource}")

    def prepare(self) -> list[str]:
        """Writes the settings, and returns the command."""
        settings = partial(
            write_settings,
            address=PEER,
            retry_seconds_max=self.retry_seconds_max,
            stanza_bytes_max=self.stanza_bytes_max,
            room_archives=str(self.has_room_archives).lower(),
            lists=PUBSUB[self.name] if self.has_lists else "",
        )
        if self.name == "prosody":
            switches = {"dialback": self.has_dialback, "push": self.has_push, "validates_senders": self.validates_senders}
            path = settings("prosody.cfg.lua", **{name: str(is_on).lower() for name, is_on in switches.items()})
            return ["prosody", "-F", "--config", path]
        # The manual's advice for ejabberd's machine. It holds only in this network namespace.
        Path("/proc/sys/net/ipv4/tcp_retries2").write_text("5")
        dialback = "mod_s2s_dialback: {}" if self.has_dialback else ""
        path = settings("ejabberd.yml", dialback=dialback, mam="mod_mam: {}" if self.has_room_archives else "")
        variables = [f"EJABBERD_CONFIG_PATH={path}", "EJABBERD_LOG_PATH=data/ejabberd.log", f"HOME={Path.cwd()}"]
        variables.append(f"ERL_LIBS=/usr/lib/{platform.machine()}-linux-gnu")
        # `ejabberdctl` would change the user. Schedulers that spin, or wait for each other, would take the CPU from the nodes.
        flags = ["+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none", "-noinput", "-mnesia", "dir", '"data/spool"']
        logging = ["-eval", LOG_XML] if self.logs_xml else []
        return ["env", *variables, "erl", "+S", "1", *flags, "-s", "ejabberd", *logging]

    def written_to(self, domains: list[str]) -> set[str]:
        """The bodies that ejabberd has written to its streams for these domains. Needs `logs_xml`."""
        log = Path("ejabberd.log").read_text()
        messages = re.findall(r"Send XML on stream.*?<message[^>]* to='[^'@]+@([^'/]+).*?<body>(.*?)</body>", log)
        return {body for domain, body in messages if domain in domains}
