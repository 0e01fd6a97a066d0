//! Uploads and downloads that meet a crash, or hundreds of slow readers.

use std::io::{Read, Write};
use std::net::TcpStream;

use conclave_testkit::{STEP_LIMIT, is_gone, send_signal, within};
use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};
use socket2::{Domain, Socket, Type};
use tokio_rustls::rustls::StreamOwned;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

use crate::common::files::{Response, bytes, connect, on_disk, serve, uploader, web};
use crate::common::{DevServer, tls_client};

#[test]
fn a_file_outlives_the_node_that_took_it() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &[("CONCLAVE_SHARDS", "2")]);
    let picture = bytes(700_000);
    let slot = server.bind("user", "files").slot(picture.len(), "image/png").unwrap();
    let [first, second] = [1, 2].map(|node| slot.begin_put(server.web(node), picture.len()));
    Response::after(first, &picture).is(201, "");
    send_signal(server.pid, Signal::KILL);
    within(STEP_LIMIT, "the node's death", || is_gone(server.pid).then_some(()));
    slot.get(server.web(3)).has(&picture);
    Response::after(second, &vec![0; picture.len()]).is(409, "already has another file");
    within(STEP_LIMIT, "the deletion of the refused upload", || (on_disk(&server.dev.node_dir(2)).len() == 1).then_some(()));

    let port: u16 = slot.url.strip_prefix("https://localhost:").unwrap().split('/').next().unwrap().parse().unwrap();
    let tls = tls_client(CertificateDer::from_pem_file(server.dir().join("ca.pem")).unwrap());
    Response::after(StreamOwned::new(tls, connect(([127, 0, 0, 1], port).into())), slot.head("GET", "").as_bytes()).has(&picture);
}

#[test]
fn slow_readers_of_one_file_give_way_to_the_reader_of_another() {
    let open_files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: open_files.maximum, ..open_files }).unwrap();

    let dir = tempfile::tempdir().unwrap();
    let node = serve(dir.path(), "limits.connections_per_address_max = 0", &[]);
    let (mut client, web) = (uploader(&node), web(&node));
    let film = bytes(2_000_000);
    let [film_slot, note_slot] = [&film[..], b"note"].map(|content| client.upload(web, content));

    let mut readers = [(); 512].map(|()| {
        // With small segments, the kernel buffers only a part of the film.
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        socket.set_tcp_mss(536).unwrap();
        socket.set_read_timeout(Some(STEP_LIMIT)).unwrap();
        socket.connect(&web.into()).unwrap();

        let mut tcp = TcpStream::from(socket);
        tcp.write_all(film_slot.head("GET", "Range: bytes=1-\r\n").as_bytes()).unwrap();
        tcp.peek(&mut [0]).unwrap();
        tcp
    });
    film_slot.get(web).is(503, "too many transfers");
    note_slot.get(web).is(200, "note");

    let [oldest, .., newest] = &mut readers;
    Response::after(oldest, b"").has(&film[1..]);
    assert!(newest.read_to_end(&mut Vec::new()).unwrap() < film.len());
}
