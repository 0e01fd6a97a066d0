//! The files with secrets, and the kind of each domain.

use super::*;

#[test]
fn the_hosts_secret_is_read_however_it_was_saved() {
    let toml = "domain = 'a.example'\naccounts = 'host'\nhost = ['unused.example:1']\nhost_secret_file = 'secret'";
    let read = |bytes: &[u8]| files::host_secret(&load(&with_secret(bytes), toml));
    let wide: Vec<u8> = "\u{feff}sé same\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in ["sé same".as_bytes(), "\u{feff}# Prosody\r\n\r\n sé same \r\n".as_bytes(), &wide] {
        assert_eq!(read(bytes).as_deref(), Ok("sé same"));
    }
    assert_eq!(read(b"#1\n").as_deref(), Ok("#1"));
    for (bytes, words) in
        [(&b"\n"[..], "no secret"), (b"a\rb", "line 2"), (b"s\xe9same", "UTF-8"), (&[b'a'; 70_000], "more than")]
    {
        assert!(read(bytes).unwrap_err().contains(words), "{words}");
    }
}

#[test]
fn a_wrong_line_of_components_is_named_but_not_quoted() {
    let read =
        |line: &str| files::components(&load(&with_secret(format!("# Bots\r\nBot.example\t a b\r\n{line}")), LISTS_COMPONENTS));
    assert_eq!(format!("{:?}", read("").unwrap()), "{bot.example: \"a b\"}");
    for line in ["sesame", "b = sesame", "b: sesame", "\"b\" sesame", "a@b sesame", "bot.example sesame", "a.example sesame"] {
        let error = read(line).unwrap_err();
        assert!(error.contains("line 3") && !error.contains("sesame"), "{error}");
    }
}

#[test]
fn no_spelling_makes_a_server_of_our_own_a_components_or_a_denied_domain() {
    let dir = with_secret("böt.example secret");
    let toml = "certificate = 'c'\nkey = 'k'\ns2s = ['127.0.0.1:0']\ns2s_allow = ['example']\ns2s_deny = ['bücher.example', 'bad.example']";
    let settings = load(&dir, &[LISTS_COMPONENTS, toml].concat());
    let policy = |accounts: &str| {
        policy::Policy::new(
            &settings,
            &[("accounts".to_owned(), accounts.to_owned())].into(),
            files::components(&settings).unwrap(),
        )
    };
    for (kind, domains) in [
        (Some(RemoteKind::Server), "b.example notbad.example"),
        (Some(RemoteKind::Component), "böt.example"),
        (None, "a.example conference.a.example a。example xn--bt-fka.example example.net"),
        (None, "bad.example sub.bad.example bad。example bad.example。 bücher.example xn--bcher-kva.example"),
    ] {
        for domain in domains.split(' ') {
            assert_eq!(
                (policy("here").kind_of(domain), policy("host").kind_of(domain)),
                (kind, Some(RemoteKind::Host)),
                "{domain}"
            );
        }
    }
    assert!(policy("host").components().is_empty());
}

#[test]
fn push_only_admits_exact_domains_that_are_not_denied_and_spares_components() {
    let dir = with_secret("bot.example secret");
    let toml = "certificate = 'c'\nkey = 'k'\ns2s = ['127.0.0.1:0']\ns2s_push_only = ['bücher.example', 'bad.example']";
    let settings = load(&dir, &[LISTS_COMPONENTS, toml].concat());
    let service = [("s2s_deny".to_owned(), "bad.example".to_owned())].into();
    let policy = policy::Policy::new(&settings, &service, files::components(&settings).unwrap());

    for (domain, kind) in [
        ("bücher.example", Some(RemoteKind::Server)),
        ("xn--bcher-kva.example", Some(RemoteKind::Server)),
        ("bot.example", Some(RemoteKind::Component)),
        ("sub.bücher.example", None),
        ("bad.example", None),
        ("b.example", None),
    ] {
        assert_eq!(policy.kind_of(domain), kind, "{domain}");
        assert_eq!(policy.is_push_only(domain), domain != "bot.example", "{domain}");
    }
}
