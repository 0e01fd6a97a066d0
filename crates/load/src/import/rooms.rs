//! Rooms to import. The server's slow tier includes this file, because a dependency would make its quick tier build `load`.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::Path;

use conclave_xmpp::Timestamp;

/// Writes the rooms `room0`, `room1` and so on. The messages of each are spread over the years 2020 to 2022.
pub fn write_rooms(folder: &Path, rooms: usize, messages_each: usize) -> io::Result<()> {
    write_marked_rooms(folder, rooms, messages_each, 0)
}

/// The same, and each message is followed by the markers of `readers` occupants (XEP-0333).
pub fn write_marked_rooms(folder: &Path, rooms: usize, messages_each: usize, readers: usize) -> io::Result<()> {
    fs::create_dir_all(folder.join("rooms"))?;
    for room in 0..rooms {
        let (jid, mut file) =
            (format!("room{room}@conference.localhost"), BufWriter::new(File::create(folder.join(format!("rooms/{room}.xml")))?));
        writeln!(
            file,
            "<room xmlns='urn:conclave:room:1' jid='{jid}'><x xmlns='jabber:x:data' type='form'/>\
             <item xmlns='http://jabber.org/protocol/muc#admin' jid='user@localhost' affiliation='owner'/>"
        )?;
        for number in 0..messages_each as u64 {
            let time = Timestamp(1_580_000_000_000 + number * (90_000_000_000 / messages_each as u64));
            writeln!(
                file,
                "<result xmlns='urn:xmpp:mam:2' id='old-{room}-{number}'><forwarded xmlns='urn:xmpp:forward:0'>\
                 <delay xmlns='urn:xmpp:delay' stamp='{time}'/><message xmlns='jabber:client' from='{jid}/Romeo' id='{number:036}' \
                 type='groupchat'><body>{number:0100}</body><x xmlns='http://jabber.org/protocol/muc#user'>\
                 <item jid='user@localhost/desk'/></x></message></forwarded></result>"
            )?;

            for reader in 0..readers {
                writeln!(
                    file,
                    "<result xmlns='urn:xmpp:mam:2' id='mark-{room}-{number}-{reader}'><forwarded xmlns='urn:xmpp:forward:0'>\
                     <delay xmlns='urn:xmpp:delay' stamp='{time}'/><message xmlns='jabber:client' from='{jid}/Reader{reader}' \
                     id='m{number:035}' type='groupchat'><displayed xmlns='urn:xmpp:chat-markers:0' id='old-{room}-{number}'/>\
                     <x xmlns='http://jabber.org/protocol/muc#user'><item jid='reader{reader}@localhost/desk'/></x></message>\
                     </forwarded></result>"
                )?;
            }
        }
        writeln!(file, "</room>").and_then(|()| file.flush())?;
    }
    Ok(())
}
