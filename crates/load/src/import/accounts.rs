//! Accounts with personal archives to import.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::Path;

use conclave_xmpp::Timestamp;

/// Writes the accounts `person0`, `person1` and so on. Their messages have the sizes and times of those of the rooms.
pub fn write_accounts(folder: &Path, accounts: usize, messages_each: usize) -> io::Result<()> {
    fs::create_dir_all(folder.join("accounts"))?;
    for account in 0..accounts {
        let mut file = BufWriter::new(File::create(folder.join(format!("accounts/{account}.xml")))?);
        writeln!(
            file,
            "<host xmlns='urn:xmpp:pie:0' jid='localhost'><user name='person{account}' password='password'>\
             <archive xmlns='urn:xmpp:pie:0#mam'>"
        )?;

        for number in 0..messages_each as u64 {
            let time = Timestamp(1_580_000_000_000 + number * (90_000_000_000 / messages_each as u64));
            writeln!(
                file,
                "<result xmlns='urn:xmpp:mam:2' id='old-{account}-{number}'><forwarded xmlns='urn:xmpp:forward:0'>\
                 <delay xmlns='urn:xmpp:delay' stamp='{time}'/><message xmlns='jabber:client' from='user@localhost/desk' \
                 to='person{account}@localhost' id='{number:036}' type='chat'><body>{number:0100}</body>\
                 <request xmlns='urn:xmpp:receipts'/><markable xmlns='urn:xmpp:chat-markers:0'/></message></forwarded></result>"
            )?;
        }

        writeln!(file, "</archive></user></host>")?;
        file.flush()?;
    }
    Ok(())
}
