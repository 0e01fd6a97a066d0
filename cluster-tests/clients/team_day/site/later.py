"""A company has its web site elsewhere. Its admin edits the files, and later adds push and calls, and changes an address."""

import ssl
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

from peers import certificates
from peers.network import ip

from ..client import DOMAIN as WEB_HOST
from ..waiting import until
from .internet import OWN_ADDRESS
from .machine import Machine
from .mistakes import SETTINGS, fails, join_command, process_of
from .team_site import Site, link_in

COMPANY = "example.org"
NEW_ADDRESS = "10.0.0.11"
RELAY_SETTINGS = "/etc/conclave/turnserver.conf"

EDIT = 'machine = "by-hand" # mine'
RELAY_EDIT = "denied-peer-ip=198.51.100.0-198.51.100.255"


class WebSite(BaseHTTPRequestHandler):
    """Like many, it has a page for every path."""

    def do_GET(self) -> None:
        self.send_response_only(301 if self.path.startswith("/.well-known/acme-challenge/") else 200)
        self.send_header("Location", f"http://{WEB_HOST}{self.path}")
        self.send_header("Content-Length", "0")
        self.end_headers()


def later(site: Site) -> None:
    first, second = site.first, site.second
    install, setup = site.installation().splitlines()
    setup = setup.replace(WEB_HOST, COMPANY).replace(f" --push --calls {first.public}", "") + " --shards 2"
    join = join_command(site)
    for machine in first, second:
        machine.run(install)

    found_beside_web_site(site, setup)
    first.run(f"conclave settings set archive_days 365; {setup} --keep-messages 365")
    edit(first)
    add_push(site, setup)
    setup = change_address(first, setup)
    join = join.replace(site.first.private, NEW_ADDRESS)

    assert f"{WEB_HOST}. 300 IN A" in second.run(join.replace(f"--calls {second.public}", ""))
    assert "web_url" not in second.run(f"cat {SETTINGS}"), "the second machine has a copy of the cluster's web host"
    edit(second)
    add_calls(site, setup, join)

    for machine in first, second:
        assert EDIT in machine.run(f"cat {SETTINGS}"), f"{machine.name} has lost the admin's edit"
        assert machine.run(f"stat -c '%a %G' {SETTINGS}") == "640 conclave\n"


def start_web_site() -> None:
    certificates.issue("company", [COMPANY])
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain("company.pem", "company.key")

    plain, secure = (ThreadingHTTPServer((OWN_ADDRESS, port), WebSite) for port in (80, 443))
    secure.socket = tls.wrap_socket(secure.socket, server_side=True)
    for server in plain, secure:
        Thread(target=server.serve_forever, daemon=True).start()


def found_beside_web_site(site: Site, setup: str) -> None:
    first = site.first
    site.names.publish(f"--host-record={COMPANY},{OWN_ADDRESS}", f"--cname=conference.{COMPANY},{WEB_HOST}")
    fails(first, setup, "cannot validate", f"--web-host {WEB_HOST}")

    start_web_site()
    fails(first, setup, "leads to another server", f"--web-host {WEB_HOST}")

    process = process_of(first)
    fails(first, f"{setup} --web-host {WEB_HOST}", f"_xmpp-client._tcp.{COMPANY}. 300 IN SRV 0 1 5222 {WEB_HOST}.")
    site.names.publish(f"--srv-host=_xmpp-client._tcp.{COMPANY},{WEB_HOST},5222")

    site.names.publish("--host-record=other.example.org,192.0.2.3")
    settings = first.run("conclave settings list")
    fails(first, f"{setup} --web-host other.example.org", "cannot validate other.example.org", f"stay at https://{WEB_HOST}")
    assert first.run("conclave settings list") == settings, "a wrong host has changed the cluster's settings"

    printed = first.run(setup)
    assert f"runs at https://{WEB_HOST}/" in printed and "warning" not in printed, printed
    assert link_in(first.run("conclave user admin ada")).startswith(f"https://{WEB_HOST}/")
    assert f"https://{WEB_HOST}/files" in first.run("conclave settings list")
    assert process_of(first) == process, "another web host has restarted the node"


def edit(machine: Machine) -> None:
    machine.run(f"sed -i '1i {EDIT}' {SETTINGS}; chgrp conclave {SETTINGS}; chmod 640 {SETTINGS}")


def add_push(site: Site, setup: str) -> None:
    first = site.first
    before = first.run(f"cat {SETTINGS}")

    first.run("systemd-run --unit=other --socket-property=ListenStream=5269 true")
    fails(first, f"{setup} --push", ":5269", "former settings again")
    assert first.run(f"cat {SETTINGS}") == before
    first.run("conclave cluster wait; systemctl stop other.socket")

    fails(first, f"{setup} --push", f"_xmpp-server._tcp.{COMPANY}. 300 IN SRV 0 1 5269 {WEB_HOST}.")
    site.names.publish(f"--srv-host=_xmpp-server._tcp.{COMPANY},{WEB_HOST},5269")
    first.run(f"{setup} --push; grep push.tigase.im {SETTINGS}")


def change_address(first: Machine, setup: str) -> str:
    """Returns the command with the new address."""
    ip(f"-netns {first.name} address delete {first.private}/24 dev private")
    ip(f"-netns {first.name} address add {NEW_ADDRESS}/24 dev private")
    first.attempt("systemctl restart conclave")

    setup = setup.replace(first.private, NEW_ADDRESS)
    first.run(setup)
    assert f"{first.private}:" not in first.run(f"cat {SETTINGS}; conclave cluster status --json")
    return setup


def add_calls(site: Site, setup: str, join: str) -> None:
    first, second = site.first, site.second

    # In this order, each machine makes a secret of its own. The first is also given an address that leads nowhere.
    second.run(join)
    fails(first, f"{setup} --calls 192.0.2.99", "192.0.2.99:3478 does not answer")
    until("the status names the dead relay", lambda: "192.0.2.99" in second.attempt("conclave cluster status").stdout)

    fails(first, f"echo no-auth >> {RELAY_SETTINGS}; {setup} --calls 192.0.2.99", "coturn stays off")
    assert not first.listens(3478), "coturn runs without a password"

    first.run(f"sed -i s/^no-auth/{RELAY_EDIT}/ {RELAY_SETTINGS}; {setup} --calls {first.public}")
    fails(first, f"{setup} --calls 192.0.2.99", "the running relay stays")
    files = first.run(f"cat {SETTINGS} {RELAY_SETTINGS}")
    assert RELAY_EDIT in files and "192.0.2.99" not in files, files

    # An earlier version has copied the first machine's relay, and an interrupted command has left the node drained.
    copied = f"turn:{first.public}:3478"
    second.run(f"""sed -i 's/^turn_urls = \\[/&"{copied}", /' {SETTINGS}; grep {copied} {SETTINGS}""")
    second.run("conclave cluster drain 2")
    second.run(join)
    assert copied not in second.run(f"cat {SETTINGS}"), "the second machine keeps a copy of the first one's relay"
    assert "drain" not in second.attempt("conclave cluster status").stdout, "the second node stays drained"

    secrets = f"cat /etc/conclave/turn-secret; grep static-auth-secret {RELAY_SETTINGS}; systemctl is-enabled coturn"
    assert first.run(secrets) == second.run(secrets), "the relays have different secrets"
    until("the site has no alarm", lambda: "relay" not in second.attempt("conclave cluster status").stdout)
