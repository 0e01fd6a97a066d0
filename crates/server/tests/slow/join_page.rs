//! The page behind invitations and resets, in Chromium and under its content security policy.

use conclave_xmpp::FullJid;

use crate::chromium::Chromium;
use crate::common::{DevServer, RawClient};

/// Opens the link in a new document, even if only its fragment differs from the last one.
fn follow(browser: &mut Chromium, link: &str) {
    browser.open("about:blank", "");
    browser.until("location.href === 'about:blank'");
    browser.open(link.trim(), "");
}

#[track_caller]
fn expect_text(browser: &mut Chromium, text: &str) {
    browser.until(&format!("document.body.innerText.includes({text:?})"));
}

fn submit(browser: &mut Chromium, name: &str, password: &str) {
    browser.eval(&format!("document.forms[0].reset(); document.querySelector('#name').value = {name:?}"));
    browser.enter("#password", password);
}

#[test]
fn a_person_creates_an_account_and_resets_its_password() {
    let server = DevServer::start_with(&[("CONCLAVE_WEBSOCKET_ORIGINS", "https://elsewhere.example")]);
    server.dev.on(1, &["settings", "set", "web_url", &format!("http://{}", server.web(1))]);
    let jid = FullJid::parse("ann@localhost/desk").unwrap();
    let log_in = |password| RawClient::logging_in(server.dev.address(0, "c2s"), 4, &jid, password);
    let browser = &mut Chromium::start();

    let link = server.dev.user(&["invite", "--web"]);
    follow(browser, &link);
    expect_text(browser, "Continue on your phone");
    for (name, password, text) in [
        ("<img src=x>", "long enough", "A username cannot"),
        ("ann", "short", "needs at least 8"),
        ("..", "long enough", "A username cannot"),
        ("user", "long enough", "is taken"),
        ("Ann", "</password>&", "Your account is ready"),
    ] {
        submit(browser, name, password);
        expect_text(browser, text);
    }
    expect_text(browser, "ann@localhost");
    let mut session = log_in("</password>&");

    follow(browser, &link);
    expect_text(browser, "This link does not work");

    follow(browser, &server.dev.user(&["reset", "ann"]));
    expect_text(browser, "Choose a new password");
    assert_eq!(browser.eval("document.querySelector('#full-name').checkVisibility()"), false);
    let replacement = server.dev.user(&["reset", "ann"]);
    browser.enter("#password", "comes too late");
    expect_text(browser, "This link does not work");

    follow(browser, &replacement);
    expect_text(browser, "Choose a new password");
    browser.enter("#password", "iloveyou");
    expect_text(browser, "among the commonest");
    browser.fill("New password", "a new password\n");
    expect_text(browser, "Your password is set");
    session.until("the password was changed");
    log_in("a new password");

    assert!(browser.exceptions.is_empty(), "{:?}", browser.exceptions);
}

#[test]
fn a_person_gives_a_full_name_unless_the_invitation_has_one() {
    const FIELD: &str = "document.querySelector('#full-name')";
    let server = DevServer::start_with(&[]);
    server.dev.on(1, &["settings", "set", "web_url", &format!("http://{}", server.web(1))]);
    let browser = &mut Chromium::start();

    follow(browser, &server.dev.user(&["invite", "ann", "--web"]));
    expect_text(browser, "Full name");
    for (name, text) in [(&*"n".repeat(65), "at most 64"), ("Ann\u{202e}", "U+202E"), (" Ann <Lée> ", "Your account is ready")] {
        browser.eval(&format!("{FIELD}.value = {name:?}; document.querySelector('#password').value = ''"));
        browser.enter("#password", "long enough");
        expect_text(browser, text);
    }

    follow(browser, &server.dev.user(&["invite", "bob", "--web", "--full-name", "Bob O'Ray"]));
    browser.until(&format!("{FIELD}.readOnly && {FIELD}.value === \"Bob O'Ray\""));
    browser.enter("#password", "long enough");
    expect_text(browser, "Your account is ready");

    assert_eq!(server.dev.user(&["names"]), "ann@localhost: Ann <Lée>\nbob@localhost: Bob O'Ray\n");
}
