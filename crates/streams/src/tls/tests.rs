use expect_test::expect;
use rcgen::{CertificateParams, KeyPair};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConfig, ClientConnection, RootCertStore, ServerConnection, SupportedProtocolVersion, version};

use super::*;

/// A directory with a self-signed certificate for "localhost".
fn directory() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let key = KeyPair::generate().unwrap();
    let certificate = CertificateParams::new(vec!["localhost".to_owned()]).unwrap().self_signed(&key).unwrap();
    let write = |name: &str, text: &str| std::fs::write(directory.path().join(name), text).unwrap();
    write("cert.pem", &certificate.pem());
    write("key.pem", &key.serialize_pem());
    write("other-key.pem", &KeyPair::generate().unwrap().serialize_pem());
    write("empty.pem", "nothing\n");
    write("marked.pem", &format!("\u{feff}{}", certificate.pem().replace('\n', "\r\n")));
    write("marked-key.pem", &format!("\u{feff}{}", key.serialize_pem().replace('\n', "\r\n")));
    let wide: Vec<u8> = format!("\u{feff}{}", certificate.pem()).encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(directory.path().join("wide.pem"), &wide).unwrap();
    std::fs::write(directory.path().join("wide-torn.pem"), &wide[..99]).unwrap();
    std::fs::write(directory.path().join("latin.pem"), [b"Z\xFCrich\n", certificate.pem().as_bytes()].concat()).unwrap();
    let issuer = CertificateParams::default().self_signed(&KeyPair::generate().unwrap()).unwrap();
    write("reversed.pem", &(issuer.pem() + &certificate.pem()));
    write("one-line-key.pem", "-----BEGIN PRIVATE KEY-----MIGHAgEA\n");
    write("encrypted.pem", "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n");
    let header = "Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\n";
    write("encrypted-rsa.pem", &format!("-----BEGIN RSA PRIVATE KEY-----\n{header}AAAA\n-----END RSA PRIVATE KEY-----\n"));
    write("torn.pem", "-----BEGIN CERTIFICATE-----\nMIIB\n");
    write("junk.pem", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
    write("junk-key.pem", "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n");
    directory
}

fn load(directory: &tempfile::TempDir, certificate: &str, key: &str) -> Result<Tls, TlsError> {
    let path = |name: &str| directory.path().join(name);
    Tls::load(&CertificateFiles { certificate: path(certificate), key: path(key) })
}

#[test]
fn the_error_about_a_file_names_it() {
    let directory = directory();
    let pairs = [
        ("absent.pem", "key.pem"),
        ("empty.pem", "key.pem"),
        ("torn.pem", "key.pem"),
        ("junk.pem", "key.pem"),
        ("key.pem", "key.pem"),
        ("cert.pem", "absent.pem"),
        ("cert.pem", "empty.pem"),
        ("cert.pem", "cert.pem"),
        ("cert.pem", "junk-key.pem"),
        ("cert.pem", "other-key.pem"),
        ("wide-torn.pem", "key.pem"),
        ("reversed.pem", "key.pem"),
        ("cert.pem", "one-line-key.pem"),
        ("cert.pem", "encrypted.pem"),
        ("cert.pem", "encrypted-rsa.pem"),
    ];
    let said: Vec<String> = pairs
        .iter()
        .map(|(certificate, key)| {
            let error = load(&directory, certificate, key).err().unwrap();
            error.to_string().replace(&format!("{}/", directory.path().display()), "")
        })
        .collect();
    expect![[r#"
        absent.pem cannot be read: No such file or directory (os error 2)
        empty.pem holds no certificate; expected -----BEGIN CERTIFICATE-----
        torn.pem is not a PEM file: an END line is missing; check whether the file is truncated
        the certificate in junk.pem cannot be used: invalid peer certificate: BadEncoding; it must be a complete X.509 certificate of version 3
        key.pem holds no certificate; expected -----BEGIN CERTIFICATE-----
        absent.pem cannot be read: No such file or directory (os error 2)
        empty.pem holds no private key; expected -----BEGIN PRIVATE KEY-----
        cert.pem holds no private key; expected -----BEGIN PRIVATE KEY-----
        the private key in junk-key.pem cannot be used: unexpected error: failed to parse private key as RSA, ECDSA, or EdDSA; use RSA with 2048 to 4096 bits, P-256, P-384 or Ed25519
        the private key in other-key.pem does not match the certificate in cert.pem
        wide-torn.pem begins as UTF-16, but is truncated or mixes encodings; save it as UTF-8
        the chain in reversed.pem is in the wrong order: the private key belongs to certificate 2; put that one first, and each issuer after the certificate that it signed
        one-line-key.pem is not a PEM file: a BEGIN line must end with five dashes and a line break
        the private key in encrypted.pem is encrypted, which is not supported; decrypt it with: openssl pkey -in encrypted.pem -out NEW-FILE
        the private key in encrypted-rsa.pem is encrypted, which is not supported; decrypt it with: openssl pkey -in encrypted-rsa.pem -out NEW-FILE"#]]
    .assert_eq(&said.join("\n"));
}

/// Editors on Windows write files like these.
#[test]
fn files_may_have_a_mark_and_other_ends_of_lines() {
    let directory = directory();
    for certificate in ["marked.pem", "wide.pem", "latin.pem"] {
        assert!(load(&directory, certificate, "marked-key.pem").unwrap().is_for("localhost"), "{certificate}");
    }
}

#[test]
fn a_chain_keeps_all_its_certificates_however_they_were_joined() {
    let directory = directory();
    let files = CertificateFiles { certificate: directory.path().join("cert.pem"), key: directory.path().join("key.pem") };
    let one = std::fs::read_to_string(&files.certificate).unwrap();
    for joint in ["", " ", "\u{feff}", "\r\n\u{feff}", "\n  "] {
        std::fs::write(&files.certificate, [one.trim_end(); 3].join(joint)).unwrap();
        assert_eq!(PemContents::read(&files).unwrap().chain(&files.certificate).unwrap().len(), 3, "{joint:?}");
    }
}

#[test]
fn a_certificate_is_for_its_names_only() {
    let tls = load(&directory(), "cert.pem", "key.pem").unwrap();
    assert!(tls.is_for("localhost"));
    assert!(!tls.is_for("example.org"));
    assert!(!tls.flaws("bücher.example", std::time::SystemTime::now()).is_empty());
    let punycode = rcgen::generate_simple_self_signed(["xn--bcher-kva.example".to_owned()]).unwrap();
    assert!(lifetime::is_for(punycode.cert.der(), "bücher.example"));
}

/// Makes a TLS handshake in memory; `None` if the server refuses it.
fn handshake(
    acceptor: &Acceptor,
    directory: &tempfile::TempDir,
    version: &'static SupportedProtocolVersion,
    protocols: &[&[u8]],
) -> Option<(ClientConnection, ServerConnection)> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(directory.path().join("cert.pem")).unwrap()).unwrap();
    let builder = ClientConfig::builder_with_provider(conclave_node::crypto_provider());
    let mut config = builder.with_protocol_versions(&[version]).unwrap().with_root_certificates(roots).with_no_client_auth();
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    let mut client = ClientConnection::new(Arc::new(config), "localhost".try_into().unwrap()).unwrap();
    let mut server = ServerConnection::new(acceptor.config.clone()).unwrap();
    for _ in 0..10 {
        let mut bytes = Vec::new();
        while client.wants_write() {
            client.write_tls(&mut bytes).unwrap();
        }
        server.read_tls(&mut bytes.as_slice()).unwrap();
        server.process_new_packets().ok()?;
        let mut bytes = Vec::new();
        while server.wants_write() {
            server.write_tls(&mut bytes).unwrap();
        }
        client.read_tls(&mut bytes.as_slice()).unwrap();
        client.process_new_packets().ok()?;
        if !client.is_handshaking() && !server.is_handshaking() {
            return Some((client, server));
        }
    }
    panic!("the handshake does not end")
}

#[test]
fn both_ends_export_the_same_and_only_on_tls_1_3() {
    let directory = directory();
    let tls = load(&directory, "cert.pem", "key.pem").unwrap();
    let (client, server) = handshake(&tls.starttls, &directory, &version::TLS13, &[]).unwrap();
    let seen = client.export_keying_material(vec![0; 32], b"EXPORTER-Channel-Binding", Some(b"")).unwrap();
    assert_eq!(tls.starttls.binding(&server, ClientFinished::default()).exporter, Some(seen));
    let (_, server) = handshake(&tls.starttls, &directory, &version::TLS12, &[]).unwrap();
    assert_eq!(tls.starttls.binding(&server, ClientFinished::default()).exporter, None);
}

#[test]
fn the_protocol_is_named_where_tls_comes_first() {
    let directory = directory();
    let tls = load(&directory, "cert.pem", "key.pem").unwrap();
    for (acceptor, protocols, expected) in [
        (&tls.direct, &[ALPN] as &[&[u8]], Some(Some(ALPN))),
        (&tls.direct, &[b"h2", ALPN], Some(Some(ALPN))),
        (&tls.direct, &[], Some(None)),
        (&tls.direct, &[b"h2"], None),
        (&tls.starttls, &[ALPN], Some(None)),
    ] {
        let agreed = handshake(acceptor, &directory, &version::TLS13, protocols);
        let agreed = agreed.as_ref().map(|(client, _)| client.alpn_protocol());
        assert_eq!(agreed, expected, "{protocols:?}");
    }
}
