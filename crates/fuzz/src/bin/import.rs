//! The files of an import: accounts by XEP-0227, a room with its archive, and a CSV table.

#![no_main]

use std::ops::ControlFlow;
use std::path::Path;

use conclave_accounts::features::import::offline::OfflineMessages;
use conclave_accounts::features::import::{AccountPlan, archive, budget, login};
use conclave_daemon::sheet::invitees;
use conclave_fuzz::DECOY;
use conclave_muc::Context;
use conclave_muc::import_export::{ImportPlan, ImportedMessage, LaterDecisions};
use conclave_server::cli::import_export::account_file::{self, AccountFile, Entry, MessageList};
use conclave_server::cli::import_export::account_table;
use conclave_server::cli::import_export::room_file::RoomReader;
use conclave_xmpp::{BareJid, Timestamp};

const NOW: Timestamp = Timestamp(1_800_000_000_000);

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    // The search for a table's header is slow, and would crowd out the XML.
    if !input.contains(&b'<') {
        let text = String::from_utf8_lossy(input);
        let _ = account_table::rows(&text);
        let _ = invitees::parse(&text, &Default::default(), &[]);
        return;
    }

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, input).unwrap();
    read_accounts(file.path());
    let _ = read_room(file.path());
});

fn read_accounts(path: &Path) {
    let file = AccountFile { path: path.to_owned(), root: path.parent().unwrap().to_owned(), host: None };
    for entry in account_file::entries(&file) {
        let Ok(Entry::User(user)) = entry else { continue };
        let Ok(jid) = BareJid::parse(&user.name) else { continue };
        let Ok(xml) = user.xml(None) else { continue };
        let user = budget::parse_user(&xml).expect("the node cannot read what the command sends");

        let _ = login::read(&jid, &user, None, DECOY);
        let plan = AccountPlan::of(jid, &user, NOW, conclave_meta::FEATURE_LEVEL);
        plan.steps();
        plan.pages();
    }

    let mut offline = OfflineMessages::default();
    let _ = account_file::read_messages(&file, |message| {
        let Ok(jid) = BareJid::parse(message.name) else { return ControlFlow::Continue(()) };
        match message.list {
            MessageList::Archive => _ = archive::ImportedMessage::of_result(&jid, message.element),
            MessageList::Offline => _ = offline.push(&jid, message.element, NOW),
        }
        ControlFlow::Continue(())
    });
}

fn read_room(path: &Path) -> Result<(), String> {
    let (head, mut reader) = RoomReader::open(path)?;
    let service = conclave_muc::Service { feature_level: conclave_meta::FEATURE_LEVEL, ..Default::default() };
    let plan = ImportPlan::of(&head, LaterDecisions::NONE, &Context::outside_a_cluster(service.into(), NOW))?;

    while let Some(result) = reader.next_result()? {
        let _ = ImportedMessage::of_result(&head.jid, &result, plan.shows_jids());
    }
    Ok(())
}
