"""Plays an event again and again, between a cluster and a peer, or between two clusters."""

import asyncio
import signal
from functools import partial

from ... import certificates, network, servers
from ...cluster import Cluster, Settings
from ...lab import Lab, keep_data_in_memory, until
from ...network import NODES, STARTTLS
from ...servers import OWN_ROOMS, Server
from ...sites import OUR_DOMAINS, PEER_DOMAINS, PING_SECONDS_MAX, WAYS, Setup, Site
from .conversation import Conversation, Report, federated, hosted
from .events import KILL_GATEWAY, Event, Scene, no_loss, restart, stop_in_a_burst
from .judge import Target
from .people import Person, local_person

ROUNDS = 10

# A fault can hit a handshake, and ejabberd would then return all stanzas for minutes.
RETRY_SECONDS_MAX = 2

# The peer chooses among two nodes, so each try finds a forwarder at least half of the time.
TRIES_MAX = 15

# Each shard costs CPU even when it is idle, and many of these cases run side by side.
ONE_SHARD: Settings = {"shards": 1}

SECOND_CLUSTER: Settings = {"domain": servers.DOMAIN, "service_domain": OWN_ROOMS, "certificate": "peer.pem", "key": "peer.key"}


async def find_forwarder(site: Site) -> int:
    """The node that forwards most streams. If the gateway has them all, a restart makes the peer choose again."""
    cluster = site.cluster
    client = await site.server.log_in("admin", "opener")
    for _ in range(TRIES_MAX):
        for domain in OUR_DOMAINS:
            await until(f"a stream to {domain}", partial(client.pings, domain, PING_SECONDS_MAX))

        gateway = await cluster.gateway()
        node = max(set(NODES) - {gateway}, key=cluster.incoming_streams)
        if cluster.incoming_streams(node):
            client.close()
            return node
        await restart(site, gateway)
    raise AssertionError("the peer always connects to the gateway")


async def begin(site: Site, name: str) -> Conversation:
    room = await site.cluster.create_room(name)
    remote = Person(await site.server.log_in("user", name))
    if site.is_federated:
        return await federated(name, await local_person(site.cluster, "ann", name), remote, room, f"{name}@{OWN_ROOMS}")
    return await hosted(name, remote, Person(await site.server.log_in("user2", name)), room, site.cluster)


async def with_peer(event: Event, setup: Setup, lab: Lab) -> None:
    keep_data_in_memory()
    server = Server(setup.server, retry_seconds_max=RETRY_SECONDS_MAX, has_room_archives=True)
    server.stanza_bytes_max = event.peer_stanza_bytes_max or server.stanza_bytes_max
    server.logs_xml = setup.server == "ejabberd" and event.target is no_loss
    site = await setup.start(lab, ONE_SHARD | event.settings, server)
    cluster = site.cluster
    if site.is_federated:
        for account in "ann", "bob":
            await cluster.add_account(account)

    report = Report(event.target(setup))
    for number in range(1, (lab.rounds or ROUNDS) + 1):
        victim = await find_forwarder(site) if event.hits_forwarder else await cluster.gateway()
        gateway = await cluster.gateway()
        cluster.avoid(victim, gateway)
        talk = await begin(site, f"round{number}")
        note = f"victim {victim}, gateway {gateway}, s2s streams {[cluster.incoming_streams(node) for node in NODES]}"

        await talk.suffer(partial(event.happen, Scene(site, talk, victim, number)), event.per_second, report.target)
        if server.logs_xml:
            written = server.written_to(OUR_DOMAINS if site.is_federated else [cluster.service])
            for flow in talk.flows:
                flow.compare_with_log(written)

        report.add(talk, note)
        await cluster.healthy()
    report.conclude()


async def form_two_clusters(lab: Lab) -> list[Cluster]:
    ours = Cluster(lab.conclave, WAYS["s2s"] | ONE_SHARD)
    theirs = Cluster(lab.conclave, WAYS["s2s"] | ONE_SHARD | SECOND_CLUSTER, machines_before=len(NODES))
    for node in NODES:
        network.add_machine(theirs.machine(node))

    records = []
    for name, domains, cluster in ("conclave", OUR_DOMAINS, ours), ("peer", PEER_DOMAINS, theirs):
        certificates.issue(name, domains)
        records += network.records(domains, STARTTLS, [cluster.address(node) for node in NODES])
    network.serve_names(records)

    await asyncio.gather(ours.form(), theirs.form())
    await ours.add_account("ann")
    await theirs.add_account("bob")
    return [ours, theirs]


async def with_cluster(lab: Lab) -> None:
    """Kills the gateways of the two clusters in turn."""
    keep_data_in_memory()
    ours, theirs = await form_two_clusters(lab)

    report = Report(Target(returned_seconds_max=0))
    for number in range(1, (lab.rounds or ROUNDS) + 1):
        name = f"round{number}"
        hit = ours if number % 2 else theirs
        gateway = await hit.gateway()
        hit.avoid(gateway)

        local, remote = await local_person(ours, "ann", name), await local_person(theirs, "bob", name)
        talk = await federated(name, local, remote, await ours.create_room(name), await theirs.create_room(name))
        kill = partial(stop_in_a_burst, signal.SIGKILL, hit, gateway, talk)
        await talk.suffer(kill, KILL_GATEWAY.per_second, report.target)
        report.add(talk, f"gateway {gateway} of {hit.domain}")
        await hit.healthy()
    report.conclude()
