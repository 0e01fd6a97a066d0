"""slidge finds the upload service by itself, and sends a picture that every node serves."""

import asyncio
import ssl
from contextlib import closing
from http.client import HTTPSConnection
from pathlib import Path
from urllib.parse import urlsplit

from ... import certificates
from ...cluster import DOMAIN, FEW_SHARDS, OWN_ACCOUNTS, Cluster, Settings
from ...lab import ROOT, SECRET, WAIT_SECONDS_MAX, Lab, call, spawn, until, write
from ...network import NODES, address, serve_names

BRIDGE = f"pictures.{DOMAIN}"
ENVIRONMENT = ROOT / "target/slidge"
HOSTS = {node: f"node{node}.{DOMAIN}" for node in NODES}
WEB_PORT = 5281


def install() -> None:
    """Runs before the case, whose network has no way to PyPI."""
    pip = ENVIRONMENT / "bin/pip"
    if not pip.exists():
        call("python3", "-m", "venv", ENVIRONMENT)
    call(pip, "install", "--no-deps", "--no-compile", "-r", Path(__file__).with_name("requirements.txt"))


async def start_slidge(node: int) -> None:
    program = ["env", "SSL_CERT_FILE=ca.pem", f"{ENVIRONMENT}/bin/python", "-m", "slidge"]
    component = ["--jid", BRIDGE, "--secret", SECRET, "--server", address(node)]
    spawn("slidge", *program, *component, "--legacy-module", f"{__package__}.network", "--home-dir", Path("slidge").absolute())

    log = Path("slidge.log")
    await until("slidge to start", lambda: "successfully started" in log.read_text())
    assert f"Auto-discovered upload service: upload.{DOMAIN}" in log.read_text(), "slidge has found no upload service"


def download(host: str, url: str) -> bytes:
    trust = ssl.create_default_context(cafile="ca.pem")
    with closing(HTTPSConnection(host, WEB_PORT, timeout=WAIT_SECONDS_MAX, context=trust)) as connection:
        connection.request("GET", urlsplit(url).path)
        return connection.getresponse().read()


async def run(lab: Lab) -> None:
    certificates.issue("conclave", [DOMAIN, *HOSTS.values()])
    serve_names([f"--host-record={host},{address(node)}" for node, host in HOSTS.items()])
    settings: Settings = {
        "component_listen": ["0.0.0.0:5347"],
        "components_file": write("components", f"{BRIDGE} {SECRET}\n"),
        "websocket": [f"0.0.0.0:{WEB_PORT}"],
        "files_url": f"https://{HOSTS[NODES[0]]}:{WEB_PORT}/files",
    }
    cluster = Cluster(lab.conclave, OWN_ACCOUNTS | FEW_SHARDS | settings)
    await cluster.form()

    cluster.avoid(await cluster.gateway())
    await start_slidge(cluster.bystander)

    ann = await cluster.new_user("ann", cluster.bystander)
    ann.say(BRIDGE, "a rose", "headline")
    link = "{jabber:x:oob}x/{*}url"
    message = await ann.expect("the picture", lambda got: got.find(link) is not None)
    url = message.findtext(link, "")

    for host in HOSTS.values():
        picture = await asyncio.to_thread(download, host, url)
        assert picture.startswith(b"\x89PNG"), f"{host} serves {picture!r}"
    assert f"of {BRIDGE}" in await cluster.command("file", "delete", url)
