//! `a.example` opens streams to `b.example`.

use conclave_testkit::authority::{Authority, Issued};
use conclave_testkit::name_server::NameServer;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::*;

const A: &str = "a.example";
const B: &str = "b.example";

struct World {
    names: NameServer,
    authority: Authority,
}

impl World {
    fn new() -> World {
        World { names: NameServer::start(), authority: Authority::generate() }
    }

    /// A server without records in DNS.
    fn unlisted(&self, domain: &str, kind: Issued, more: &str) -> Site {
        let dir = tempfile::tempdir().unwrap();
        self.authority.issue(dir.path(), domain, kind);
        let toml = format!(
            "domain = '{domain}'\ncertificate = 'cert.pem'\nkey = 'key.pem'\ns2s = ['127.0.0.1:0']\ns2s_ca_file = 'ca.pem'\n\
             s2s_networks = ['127.0.0.1']\ns2s_name_servers = ['{}']\n{more}",
            self.names.address
        );
        Site::start(dir, &toml)
    }

    async fn listed(&self, domain: &str, kind: Issued, more: &str) -> Site {
        let site = self.unlisted(domain, kind, more);
        self.names.point("xmpp-server", domain, site.listen(Listener::Server).await);
        site
    }
}

/// No dialback can succeed here, because the sender has no records.
#[tokio::test]
async fn a_certificate_for_servers_only_proves_a_domain_over_both_kinds_of_tls() {
    ignore_stalls();
    for (service, listener) in [("xmpp-server", Listener::Server), ("xmpps-server", Listener::ServerTls)] {
        let world = World::new();
        let [a, mut b] = [A, B].map(|domain| world.unlisted(domain, Issued::ServerOnly, ""));
        world.names.point(service, B, b.listen(listener).await);
        let mut stream = a.connect(B).await.unwrap();
        assert_eq!(stream.stanza_bytes_max(), Some(262_144));
        send(&mut stream, A, B, "1").await;
        b.hears("1").await;
    }
}

#[tokio::test]
async fn a_bad_certificate_gives_no_stream_in_either_direction_until_it_is_renewed() {
    ignore_stalls();
    for (kind, words) in
        [(Issued::Expired, "expired"), (Issued::ForAnotherName, "not valid for"), (Issued::SelfSigned, "s2s_ca_file")]
    {
        let world = World::new();
        let (a, b) = (world.listed(A, Issued::Valid, "").await, world.listed(B, kind, "").await);
        a.fails(B, words).await;
        b.fails(A, "dialback with remote-server-not-found").await;
        world.authority.issue(b.dir.path(), B, Issued::Valid);
        b.tls.as_ref().unwrap().send_replace(Tls::load(b.streams.transport.settings.certificate.as_ref().unwrap()).unwrap());
        tokio::try_join!(a.connect(B), b.connect(A)).unwrap();
    }
}

#[tokio::test]
async fn dialback_proves_the_server_with_the_domains_secret_and_ten_failures_use_it_up() {
    ignore_stalls();
    let world = World::new();
    let (a, mut b) = (world.listed(A, Issued::Valid, "").await, world.listed(B, Issued::Valid, "").await);
    let stranger = world.unlisted(A, Issued::SelfSigned, "");
    let mut twin = world.unlisted(A, Issued::SelfSigned, "");
    let settings = twin.streams.transport.settings.clone();
    let setup = Setup::load(&settings, Some(&twin.tls.as_ref().unwrap().subscribe())).unwrap();
    let transport = Transport::new(settings, setup, &Default::default(), a.streams.transport.dialback_secret);
    twin.streams = transport.open(twin.streams.gate.receiver().unwrap());
    for _ in 0..10 {
        let mut stream = twin.connect(B).await.unwrap();
        send(&mut stream, A, B, "1").await;
        b.hears("1").await;
        stranger.fails(B, "dialback with forbidden").await;
    }
    stranger.fails(B, "dialback with resource-constraint").await;
}

#[tokio::test]
async fn a_denied_domain_gets_no_stream_in_either_direction() {
    ignore_stalls();
    let world = World::new();
    let (a, b) = (world.listed(A, Issued::Valid, "").await, world.listed(B, Issued::Valid, "s2s_deny = ['a.example']").await);
    a.fails(B, "does not federate with a.example").await;
    b.fails(A, "`s2s_deny`").await;
}

#[tokio::test]
async fn only_handled_stanzas_are_acknowledged_and_a_close_acknowledges_the_rest() {
    ignore_stalls();
    let world = World::new();
    let a = world.unlisted(A, Issued::Valid, "");
    let mut b = world.listed(B, Issued::Valid, "").await;
    let mut stream = a.connect(B).await.unwrap();
    let mut acks = stream.acks.clone().unwrap();

    for id in ["handled", "open", "early"] {
        send(&mut stream, A, B, id).await;
        b.hears(id).await;
    }
    let open = std::mem::take(&mut *b.guards.locked()).remove(1);
    stream.write_all(conclave_xmpp::management::REQUEST).await.unwrap();
    stream.flush().await.unwrap();
    soon(acks.changed()).await.unwrap();
    assert_eq!(acks.borrow().handled, 1);

    drop(open);
    soon(acks.wait_for(|acks| acks.handled == 3)).await.unwrap();

    send(&mut stream, A, B, "last").await;
    b.hears("last").await;
    b.guards.locked().clear();
    tokio::join!(b.streams.close(), async {
        soon(stream.ended()).await;
        stream.close(None).await;
    });
    assert_eq!(acks.borrow().handled, 4);
}

#[tokio::test]
async fn streams_are_limited_in_each_direction() {
    ignore_stalls();
    let world = World::new();
    let (a, b) = (world.listed(A, Issued::Valid, "").await, world.listed(B, Issued::Valid, "limits.s2s_streams_max = 1").await);
    let _open = tokio::try_join!(a.connect(B), b.connect(A)).unwrap();
    b.fails(A, "`s2s_streams_max`").await;
    assert!(a.connect(B).await.is_err());
}

#[tokio::test]
async fn a_silent_stranger_is_disconnected_at_every_listener() {
    ignore_stalls();
    let b = World::new().unlisted(B, Issued::Valid, "limits.unauthenticated_seconds_max = 1");
    let told = async |listener| {
        let mut told = String::new();
        soon(TcpStream::connect(b.listen(listener).await).await.unwrap().read_to_string(&mut told)).await.unwrap();
        told.contains("connection-timeout")
    };
    assert_eq!(tokio::join!(told(Listener::Component), told(Listener::Server), told(Listener::ServerTls)), (true, true, false));
}

#[tokio::test]
async fn the_streams_of_a_domain_share_one_pace_and_a_close_takes_what_is_under_way() {
    ignore_stalls();
    let world = World::new();
    let (a, mut b) = (world.unlisted(A, Issued::Valid, ""), world.listed(B, Issued::Valid, "").await);
    let (mut streams, start) = ([a.connect(B).await.unwrap(), a.connect(B).await.unwrap()], Instant::now());
    for number in 0..610 {
        send(&mut streams[number % 2], A, B, "paced").await;
        b.hears("paced").await;
    }
    assert!(start.elapsed() >= Duration::from_millis(500));
    tokio::join!(b.streams.close(), async {
        assert_eq!(soon(streams[0].ended()).await.to_string(), "the peer closed the stream");
        send(&mut streams[0], A, B, "last").await;
    });
    b.hears("last").await;
}
