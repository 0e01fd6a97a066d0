//! An admin's errands in the console, in Chromium.

use std::fs;

use conclave_testkit::{Execute, STEP_LIMIT, send_signal, within};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::chromium::Chromium;
use crate::common::{DevServer, ask_to_join};
use crate::screen::{Screen, on_both_screens};

const NOTICE: &str = "#notice";

const ERROR: &str = "dialog .banner.bad";

on_both_screens!(
    an_action_on_a_person_finds_the_person,
    no_invitation_ends_in_silence,
    the_admin_answers_requests_to_join,
    the_admin_chooses_how_a_staff_list_is_read,
    the_trash_and_errors_speak_the_words_of_the_pages,
    exports_are_read_as_their_programs_save_them,
);

struct Console {
    page: Chromium,
    server: DevServer,
}

impl Console {
    /// The group Team has the room `hall`.
    fn open(nodes: u16, screen: Screen) -> Console {
        let mut console = Console { page: Chromium::start(), server: DevServer::with_limits(nodes, &[]) };
        console.run("group create Team --room hall");
        console.run("group add Team user user2");

        let page = &mut console.page;
        page.resize(screen);
        page.call("Emulation.setTimezoneOverride", json!({ "timezoneId": "Asia/Tokyo" }));
        page.call("Page.setDownloadBehavior", json!({ "behavior": "deny" }));
        page.open(console.server.dev.nodes()[0]["console"].as_str().unwrap(), "");

        page.click("input[name=name]", "");
        page.type_text("admin");
        page.fill("Password", "password\n");
        console
    }

    fn run(&self, command: &str) -> String {
        self.server.dev.on(1, &Vec::from_iter(command.split(' ')))
    }

    #[track_caller]
    fn visit(&mut self, section: &str) {
        self.page.click("nav a", section);
        self.page.finds("h1", section);
    }

    #[track_caller]
    fn check_sheet(&mut self, text: &str) {
        let file = self.server.dir().join("staff.csv");
        fs::write(&file, text).unwrap();

        self.page.press("Invite from a spreadsheet");
        self.page.pick_file("dialog [type=file]", &file);
        self.page.press("Check rows");
    }

    /// The login name and the groups of each open invitation.
    fn invitations(&self) -> Vec<String> {
        let lines: Vec<Value> = serde_json::from_str(&self.run("user invitations --json")).unwrap();
        let mut shown =
            Vec::from_iter(lines.iter().map(|line| format!("{} {}", line["account"].as_str().unwrap(), line["groups"])));
        shown.sort();
        shown
    }
}

fn an_action_on_a_person_finds_the_person(screen: Screen) {
    let mut console = Console::open(1, screen);
    let mut spammer = console.server.bind("user2", "bot");
    spammer.enter("hall", "Cheap Pills");

    console.visit("Moderation");
    console.page.click("main a", "hall");
    console.page.click(".heading button", "Mute");
    console.page.fill("Person", "pills\n");
    console.page.finds(ERROR, "there is no such account");
    console.page.fill("Person", "cheap pills\n");
    console.page.sees_in(NOTICE, "Muted user2@localhost in hall for 10 minutes.");

    let mut impostor = console.server.bind("user", "desk");
    impostor.enter("hall", "user3@localhost");
    console.page.click(".heading button", "Ban");
    console.page.fill("Person", "user3@localhost\n");
    console.page.sees("cancel, and enter user@localhost.");
    console.page.press("Cancel");
    console.page.fill("Person", "Cheap Pills\n");
    console.page.sees_in(NOTICE, "Banned user2@localhost from hall.");
    spammer.until("code='301'");

    console.run("user suspend user2");
    console.run("user lockout user3");
    console.visit("Moderation");
    console.page.press("Look up a sender");
    console.page.fill("Address", "user2\n");
    console.page.finds("button", "Reinstate");

    console.visit("People");
    console.page.finds(".badge", "locked out");
}

fn the_admin_answers_requests_to_join(screen: Screen) {
    let mut console = Console::open(1, screen);
    console.run("room set hall joinrequests=1");
    let mut applicant = console.server.bind("user3", "desk");
    applicant.ask("<presence/>", "<presence");
    applicant.ask(&ask_to_join(None, "Paris", "&lt;b>a friend&lt;/b>"), "type='result'");

    console.visit("Rooms");
    console.page.click("main a", "hall");
    console.page.finds(".message", "<b>a friend</b>");
    console.page.click("td button", "Decline");
    console.page.click("dialog button", "Decline");
    console.page.sees("No request is waiting");
    applicant.until("was declined");

    applicant.ask(&ask_to_join(None, "Paris", "once more"), "type='result'");
    console.page.click("button[aria-label$=requests]", "");
    console.page.click("td button", "Approve");
    console.page.click("dialog button", "Approve");
    console.page.sees_in(NOTICE, "user3@localhost is a member of hall.");
    applicant.until("code='101'");
}

fn no_invitation_ends_in_silence(screen: Screen) {
    let mut console = Console::open(1, screen);
    console.run("group create Interns");
    console.run("user invite zoe --group Interns");
    console.run("group del Interns");
    console.run("user invite john --group Team --full-name Johnny");
    (0..60).for_each(|number| drop(console.run(&format!("user invite person{number:02}"))));

    console.visit("Invitations");
    console.page.until("/john@.*person00@.*person01@.*person02@/s.test(document.querySelector('tbody').innerText)");
    console.page.fill("Name or group", "zo");
    console.page.finds("td", "a deleted group");

    console.page.click(".heading button.primary", "Invite");
    console.page.fill("Login name", "john\n");
    console.page.sees("Johnny has a link for this name");
    console.page.sees("keeps its groups: Team.");
    console.page.press("Replace the link");
    console.page.press("Done");
    assert_eq!(console.invitations()[0], "john@localhost [1]");

    console.server.dev.user(&["name", "user", "Bob Ray"]);
    console.check_sheet("login,full name\nuser,Bob Fox\njohn,John Lee");
    console.page.finds("small", "The account is Bob Ray's, but the row names Bob Fox");
    console.page.press("Also replace 1 open invitation");
    console.page.press("Make links");
    console.page.sees("Made 1 link");
    assert_eq!(console.invitations()[0], "john@localhost [1]");
}

fn the_admin_chooses_how_a_staff_list_is_read(screen: Screen) {
    let mut console = Console::open(1, screen);
    console.visit("Invitations");
    console.check_sheet(
        "Kürzel;E-Mail;Status\nal;ann.lee@example.com;im Dienst\nbr;bob.ray@example.com;aktiv\ncf;cy@example.com;ausgeschieden",
    );
    console.page.finds(".banner", "No group is chosen");
    console.page.finds("small", "\"im Dienst\", which is not known to mean active");

    console.page.press("im Dienst");
    console.page.finds(".badge", "2 to invite");
    console.page.choose("A group for everybody", "T");
    console.page.finds("td", "Team");

    console.page.press("Choose the columns");
    console.page.finds(".banner", "not Kürzel");
    console.page.choose("Login name", "K");
    console.page.until("!document.querySelector('dialog').innerText.includes('not Kürzel')");
    console.page.press("Make links");
    console.page.sees("Made 2 links");
    assert_eq!(console.invitations(), ["al@localhost [1]", "br@localhost [1]"]);
}

fn exports_are_read_as_their_programs_save_them(screen: Screen) {
    let mut console = Console::open(1, screen);
    console.visit("Invitations");

    for sheet in [
        "userPrincipalName;displayName;accountEnabled\nann@example.com;Ann Lee;WAHR\nbob@example.com;Bob Ray;FALSCH",
        "login,firstName,lastName,status\nann@example.com,Ann,Lee,ACTIVE\nbob@example.com,Bob,Ray,DEPROVISIONED",
        "Name,SamAccountName,Enabled\nAnn Lee,ann,True\nBob Ray,bob,False",
        "Name;Vorname;E-Mail\nLee;Ann;mailto:ann@example.com",
        "EMAIL ADDRESS [REQUIRED]\nAnn Lee <ann@example.com>",
    ] {
        console.check_sheet(sheet);
        console.page.finds(".badge", "1 to invite");
        console.page.finds("tbody tr", "Ann Lee");

        let names =
            "[...document.querySelectorAll('dialog [data-column=\"Login name\"]')].map((cell) => cell.textContent).join('')";
        assert_eq!(console.page.eval(names), "ann", "{sheet}");
        console.page.press("Cancel");
    }
}

#[test]
fn a_notice_stays_as_long_as_it_takes_to_read() {
    let mut console = Console::open(1, Screen::Desktop);
    console.visit("Groups");

    // The page's clock then runs only for the given time.
    let pass = |console: &mut Console, seconds: u64| {
        let end = console.page.eval("performance.now()").as_f64().unwrap() + seconds as f64 * 1000.0;
        console.page.call("Emulation.setVirtualTimePolicy", json!({ "policy": "advance", "budget": seconds * 1000 + 100 }));
        console.page.until(&format!("performance.now() >= {end}"));
    };

    // Only a failover at the right moment leaves a change pending.
    console.page.resolve("import('./pages/group_actions.js').then(({ report }) => report('Added 2 members.', { pending: [1] }))");
    pass(&mut console, 7);
    assert!(console.page.text_of(NOTICE).contains("Added 2 members."));
    pass(&mut console, 20);
    assert_eq!(console.page.text_of(NOTICE), "");
}

fn the_trash_and_errors_speak_the_words_of_the_pages(screen: Screen) {
    let mut console = Console::open(1, screen);
    console.run("room create winter-garden");
    console.run("room destroy winter-garden");
    console.run("settings set archive_days 365");

    console.visit("Trash");
    console.page.finds("small", "Lowered from no limit to 1 year");
    console.page.press("Undo archive_days");
    console.page.click("dialog button.primary", "Undo");
    console.page.sees_in(NOTICE, "Messages are kept forever again.");

    console.run("settings set archive_bytes_max 1000000000");
    console.page.fill("A part of a name", "bytes");
    console.page.finds("small", "to 1 GB");

    console.page.fill("A part of a name", "r-gar");
    console.page.finds("td", "winter-garden@");
    let shown = "Date.parse(document.querySelector('tbody').innerText.match(/Destroyed at (.*M)\\./)[1])";
    console.page.until(&format!("Date.now() - {shown} < 3_600_000 && Date.now() > {shown}"));

    console.visit("People");
    console.page.press("Add account");
    console.page.fill("Login name", "o'ray");
    console.page.fill("Password", "a long password\n");
    console.page.finds(ERROR, "is not an address: “'” is not allowed");
    console.page.press("Close");

    console.visit("Groups");
    console.page.click("main a", "Team");
    console.page.press("Add members");
    console.page.fill("Accounts", "user3, user3 user\n");
    console.page.sees_in(NOTICE, "Added 1 member.");

    console.page.click(".heading button", "Edit");
    console.page.fill("Name", " \n");
    console.page.finds(ERROR, "The field “name”");
    console.page.press("Close");

    console.visit("Rooms");
    console.page.click("main a", "hall");
    console.page.press("Edit Access");
    console.page.fill("Limit of occupants", "many\n");
    console.page.finds(ERROR, "“Limit of occupants”");
}

#[test]
fn a_change_without_a_majority_gets_one_statement() {
    let mut console = Console::open(3, Screen::Desktop);
    console.visit("Groups");
    console.page.press("New group");
    [1, 2].into_iter().for_each(|index| send_signal(console.server.dev.process_of(index), Signal::KILL));
    within(STEP_LIMIT, "the loss of the majority", || {
        let (_, said) = console.server.dev.admin(1).command("group").args(["create", "Probe"]).execute().outcome();
        said.contains("nothing was changed").then_some(())
    });

    console.page.click("dialog input[name=name]", "");
    console.page.type_text("Sales\n");
    console.page.finds(ERROR, "");

    let text = console.page.text_of(ERROR);
    assert!(text.contains("nothing was changed") && !text.contains("may or may not"), "{text}");
    assert!(!text.contains("conclave "), "{text}");
}
