"""Each step of the page first goes wrong. The command must name the cause, and succeed when it is repeated without it."""

import socket

from ..client import DOMAIN
from ..waiting import PATIENCE, until
from . import image, internet
from .machine import Machine
from .team_site import Site

SETTINGS = "/etc/conclave/conclave.toml"
DATA = "/var/lib/conclave"

# TURN's request for a UDP relay, without credentials (RFC 8656 §7.1).
ALLOCATE = bytes.fromhex("0003 0008 2112a442") + b"twelve bytes" + bytes.fromhex("0019 0004 11000000")


def mistakes(site: Site) -> None:
    install, setup = site.installation().splitlines()
    setup += " --shards 2"
    for machine in site.first, site.second:
        machine.run(install)

    open_relay(site.first, setup)
    wrong_options(site.first, setup)
    obstacles(site.first, setup)
    process = process_of(site.first)
    repetitions(site.first, setup)
    wrong_machine(site, setup)
    joining(site)

    assert process_of(site.first) == process, "the first node has restarted"
    assert internet.certificates_issued() == 1, f"the site took {internet.certificates_issued()} certificates"

    restore(site, setup)


def fails(machine: Machine, script: str, *causes: str) -> None:
    done = machine.attempt(script)
    said = done.stdout + done.stderr
    assert done.returncode != 0 and all(cause in said for cause in causes), f"{script}\nshould fail with {causes}:\n{said}"
    assert " IN A " not in said, f"{script}\nprinted a DNS record, although it failed"


def process_of(machine: Machine) -> str:
    return machine.run("systemctl show --property=MainPID conclave")


def assert_untouched(machine: Machine) -> None:
    left = machine.run("find /etc/conclave /var/lib -path '*/conclave/*'")
    assert not left, f"a refused command has left {left}"


def open_relay(first: Machine, setup: str) -> None:
    assert not first.listens(3478), "the page's installation has started coturn without a password"

    # This admin has installed coturn without the page.
    first.run("systemctl unmask coturn; apt install coturn")
    until("coturn listens", lambda: first.listens(3478))

    fails(first, setup.replace("--agree-tos", ""), "stopping coturn")
    fails(first, "systemctl start coturn", "masked")
    assert not first.listens(3478), "a failed setup has left coturn running"


def wrong_options(first: Machine, setup: str) -> None:
    for right, wrong, cause in [
        ("--agree-tos", "", "terms of service"),
        ("/etc/conclave", "/etc/chat", "reads its settings from /etc/conclave"),
        (DOMAIN, "caht.example.org", "caht.example.org has no address"),
        (first.private, "10.0.0.9", "does not have the address 10.0.0.9"),
        (first.private, "10.0.0.1,10.0.0.2,10.0.0.3", "with --join"),
        (internet.CA_DIRECTORY, "letsencrypt", "expected an https URL"),
        (image.CA_FILE, "/etc/hosts", "holds no PEM certificate"),
        (image.CONVERSE, "/etc/hosts", "SHA-256"),
    ]:
        fails(first, setup.replace(right, wrong), cause)

    fails(first, f"flock /etc/conclave {setup}", "another `conclave setup`")
    assert_untouched(first)


def obstacles(first: Machine, setup: str) -> None:
    # This run writes the files, so it gets the strict umask, and a terminal for the questions.
    first.run("systemd-run --unit=other --socket-property=ListenStream=443 true")
    in_terminal = f"umask 077; printf 'forever\\n365\\n' | script -qec '{setup}' /dev/null"
    fails(first, in_terminal, ":443", "in use")
    first.run("systemctl stop other.socket")

    for rule, cause in [
        (f"OUTPUT -p tcp --dport {internet.CA_PORT} -j REJECT", internet.CA_HOST),
        ("INPUT -p tcp --dport 80 -j REJECT", "acme-challenge"),
    ]:
        first.iptables(f"-I {rule}")
        fails(first, setup, cause, "refused")
        first.iptables(f"-D {rule}")

    printed = first.run(setup)
    assert "Messages are kept forever, and uploaded files for 365 days" in printed, printed


def repetitions(first: Machine, setup: str) -> None:
    files = "sha256sum /etc/conclave/*"
    before = first.run(files)

    first.run(setup)
    first.run(setup.replace("--push", ""))
    fails(first, f"{setup} --keep-files 7", "settings set files_days")
    fails(first, setup.replace("--shards 2", "--shards 3"), "cannot change its number of shards")
    assert first.run(files) == before, "a repetition has changed the files"

    # An interruption after `cluster init` leaves no settings either.
    first.run(f"rm {SETTINGS}; {setup} --keep-messages forever --keep-files 365")
    assert first.run(files) == before, "a repetition has changed the files"

    assert_secrets_are_closed(first)
    assert_relay_asks_for_password(first)
    fails(first, "script -qec 'conclave setup --share' /dev/null", "refuses a terminal")


def assert_secrets_are_closed(machine: Machine) -> None:
    modes = machine.run("cd /etc/conclave; stat -c '%a %U %G' cluster-secret turn-secret turnserver.conf")
    assert modes == "640 root conclave\n" * 3, modes


def assert_relay_asks_for_password(machine: Machine) -> None:
    """Coturn also starts if it cannot read its settings, and then relays for everybody."""
    with socket.create_connection((machine.public, 3478), PATIENCE) as relay:
        relay.sendall(ALLOCATE)
        answer = relay.recv(1500)
    assert b"Unauthorized" in answer and DOMAIN.encode() in answer, answer


def wrong_machine(site: Site, setup: str) -> None:
    """The second machine founds a site by mistake. It succeeds in that only while it cannot see the first one."""
    first, second = site.first, site.second
    setup = setup.replace(first.private, second.private).replace(first.public, second.public)
    fails(second, setup, f"points to {first.public}, where a chat server runs already")
    assert_untouched(second)

    second.iptables("-I OUTPUT -p tcp --dport 5222 -j REJECT")
    fails(second, setup, f"{DOMAIN} points to {first.public}, which is not an address of this machine")
    fails(second, join_command(site), "belongs to another cluster")
    second.run(f"systemctl stop conclave; rm -r {DATA} /etc/conclave/*")


def join_command(site: Site) -> str:
    return site.joining(site.second, site.first).splitlines()[-1]


def joining(site: Site) -> None:
    first, second = site.first, site.second
    join = join_command(site)
    fails(second, join.replace("|", "| cut -c -200 |"), "cut off")

    for port in 7400, 7401:
        first.iptables(f"-I INPUT -p tcp --dport {port} -j REJECT")
        fails(second, join, f"cannot reach port {port} of {first.private}")
        first.iptables("-D INPUT 1")
    assert_untouched(second)

    second.iptables("-I INPUT -p tcp --dport 7400 -j REJECT")
    # The command ends when its output closes, as after the loss of an SSH connection.
    fails(second, f"{join} | head -n 2", "Broken pipe")
    fails(second, f"{join} --timeout 5", "timed out", "in both directions")
    until("the second node has its identity", (second.root / "var/lib/conclave/identity/node.json").exists)
    # The first machine must not depend on one that it cannot reach.
    first.run("conclave group create Meanwhile")
    second.iptables("-D INPUT 1")

    process = process_of(second)
    for _ in range(2):
        printed = second.run(join)
        assert f"IN A {second.public}" in printed and "Add the third machine" in printed, printed
    assert process_of(second) == process, "a repetition has restarted the node"

    assert_secrets_are_closed(second)
    settings = second.run(f"cat {SETTINGS}")
    assert "s2s_push_only" in settings and second.public in settings and first.public not in settings, settings


def restore(site: Site, setup: str) -> None:
    """All disks are lost, and the site returns on one machine."""
    first = site.first
    first.run("conclave backup create /tmp/backup; chown conclave /tmp/backup")
    for machine in site.second, first:
        machine.run(f"systemctl stop conclave; rm -r {DATA} /etc/conclave/*")

    as_node = "setpriv --reuid=conclave --regid=conclave --clear-groups"
    first.run(f"install -d -o conclave {DATA}; {as_node} conclave backup restore /tmp/backup --peer {first.private}:7400")

    printed = first.run(setup)
    assert "Messages are kept forever" in printed, printed
    assert "Meanwhile" in first.run("conclave group list")
