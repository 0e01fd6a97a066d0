//! One mistake for every interface: the operator gives wrong names and values, lets users come and go, and takes all back.
//!
//! The lists of settings, options, commands and calls are the program's own, so a new one is tried without a change here.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use conclave_config::service_keys;
use conclave_muc::config::FIELDS;
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::belongings::{GARDEN, SPARE};
use super::command_lines::{self, Words, with_number};
use super::console::poll;
use super::plan::{Interface, Typo, WrongValue};
use super::remote_calls::api_calls;
use super::site::Site;
use super::user::room;
use super::{Finding, SHARDS, Violation};
use crate::arena::place::free_address;
use crate::arena::wait::LIMIT;

/// How long a mistake stays unnoticed. Nodes and homes look for data to erase about once a second.
const UNNOTICED: Duration = Duration::from_secs(3);

const YEAR_MS: i64 = 365 * 86_400_000;

/// Settings or options, by name.
type Values = BTreeMap<String, Vec<String>>;

impl WrongValue {
    fn instead_of(self, present: Option<&Vec<String>>) -> String {
        let present: u64 = present.and_then(|values| values.first()?.parse().ok()).unwrap_or(0);
        let wrong = match self {
            WrongValue::Zero => 0,
            WrongValue::One => 1,
            WrongValue::Maximum => u32::MAX.into(),
            WrongValue::Thousandth => present.div_ceil(1000),
        };
        wrong.to_string()
    }
}

impl Typo {
    /// The choice depends on the name alone, so a seed keeps its meaning when the program gets another setting or command.
    pub fn chooses(self, name: &str) -> bool {
        let one_in = match self.interface {
            Interface::AdHocCommands => 2,
            Interface::Settings | Interface::RoomOptions | Interface::Api => 3,
            Interface::Commands => 10,
        };
        Sha256::new().chain_update(self.seed.to_be_bytes()).chain_update(name).finalize()[0].is_multiple_of(one_in)
    }
}

impl Site {
    pub fn make_typo(&mut self, typo: Typo) -> Result<(), Finding> {
        let settings = self.settings()?;
        let options = self.options()?;
        let trashed = self.trashed_gardens();
        self.user.disconnect();

        // An earlier mistake may have deleted it.
        self.run("user add", &[SPARE])?;
        let number = typo.value.instead_of(None);
        match typo.interface {
            Interface::Settings => self.mistype_settings(typo, &settings)?,
            Interface::RoomOptions => self.mistype_options(typo, &options)?,
            Interface::Commands => self.mistype_commands(typo, number)?,
            Interface::Api => {
                self.call_api(&Vec::from_iter(api_calls(&number)?.into_iter().filter(|call| typo.chooses(&call.title))))?
            }
            Interface::AdHocCommands => self.run_ad_hoc_commands(|node| typo.chooses(node))?,
        }

        self.come_and_go();
        std::thread::sleep(UNNOTICED);

        if typo.interface == Interface::Commands {
            // A drained node would refuse the commands below.
            self.undrain_all()?;
        }
        self.restore_settings(&settings)?;
        self.restore_garden(&trashed)?;
        self.restore_rooms()?;
        self.restore_options(&options)?;
        if typo.interface == Interface::Commands {
            self.recover()?;
        }
        self.check_belongings()
    }

    pub fn set_clocks_wrong(&mut self, adds_node: bool) -> Result<(), Finding> {
        self.set_time_server(YEAR_MS)?;
        if adds_node {
            self.add(false)?;
        }

        // The nodes need a round of probes to agree on a wrong time.
        std::thread::sleep(UNNOTICED);
        self.chat();
        std::thread::sleep(UNNOTICED);

        self.set_time_server(0)?;
        self.run("cluster repair-time", &[]).map(drop)
    }

    fn set_time_server(&mut self, ahead_ms: i64) -> Result<(), String> {
        self.troubles.clocks_ahead_ms = ahead_ms;
        self.arena.nodes().into_iter().try_for_each(|node| self.arena.set_clock(node, ahead_ms, 0))
    }

    fn mistype_settings(&mut self, typo: Typo, present: &Values) -> Result<(), Finding> {
        for key in service_keys().filter(|key| typo.chooses(key)) {
            self.run("settings set", &[key, &typo.value.instead_of(present.get(key))])?;
        }
        Ok(())
    }

    fn mistype_options(&mut self, typo: Typo, present: &Values) -> Result<(), Finding> {
        for field in FIELDS.iter().filter(|field| typo.chooses(field.var)) {
            let value = present.iter().find(|(name, _)| field.var.ends_with(name.as_str())).map(|(_, values)| values);
            self.run("room set", &[GARDEN, &format!("{}={}", field.var, typo.value.instead_of(value))])?;
        }
        Ok(())
    }

    fn mistype_commands(&mut self, typo: Typo, number: String) -> Result<(), Finding> {
        let scratch = tempfile::tempdir().map_err(|error| format!("cannot make a directory: {error}"))?;
        fs::write(scratch.path().join("file"), "correct horse battery\n").map_err(|error| error.to_string())?;

        let lines = command_lines::all(&Words { scratch: scratch.path().to_owned(), vacant: free_address() })?;

        for line in lines.iter().filter(|line| typo.chooses(&line.title)) {
            let arguments: Vec<String> = line.arguments.iter().map(|word| with_number(word, &number)).collect();
            let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();

            if line.takes_dir {
                self.run_for(UNNOTICED, &line.command, &arguments)?;
            } else {
                self.run_without_node(&line.command, &arguments)?;
            }
        }
        Ok(())
    }

    fn restore_settings(&mut self, former: &Values) -> Result<(), Finding> {
        for (key, values) in self.settings()? {
            if let Some(former) = former.get(&key).filter(|former| **former != values) {
                self.run("settings set", &[&key, &former.join(" ")])?.demand()?;
            }
        }
        Ok(())
    }

    /// The ids of the items, the oldest first.
    fn trashed_gardens(&mut self) -> Vec<String> {
        let trash = self.rows("trash list", &[]).unwrap_or_default();
        trash.iter().filter(|item| is_address_of(&item["name"], GARDEN)).map(|item| text(&item["id"])).collect()
    }

    /// A later typo may have created another room at the address. The first one to end since `earlier` is the right one.
    fn restore_garden(&mut self, earlier: &[String]) -> Result<(), Finding> {
        let Some(id) = self.trashed_gardens().into_iter().find(|id| !earlier.contains(id)) else { return Ok(()) };

        self.run("room destroy", &[GARDEN])?;
        self.run("trash undo", &[&id]).map(drop)
    }

    /// The user may have created a temporary room at the address, which ends a moment after it has left.
    fn restore_rooms(&mut self) -> Result<(), Finding> {
        let names: Vec<String> = (0..SHARDS).map(room).chain([GARDEN.to_owned()]).collect();
        let mut restore = || -> Result<Option<&String>, Finding> {
            let rooms = self.rows("room list", &[])?;
            let is_back = |name: &&String| rooms.iter().any(|row| is_address_of(&row["room"], name) && row["persistent"] == true);
            let Some(missing) = names.iter().find(|name| !is_back(name)) else { return Ok(None) };

            let trash = self.rows("trash list", &[]).unwrap_or_default();
            let item = trash.iter().rfind(|item| is_address_of(&item["name"], missing)).and_then(|item| item["id"].as_str());
            let id = item.ok_or_else(|| Violation::Loss.found(format!("the room {missing} is gone, and not in the trash")))?;
            self.run("trash undo", &[id])?;
            Ok(Some(missing))
        };

        let restored = poll(LIMIT, "an undo", || match restore() {
            Ok(Some(name)) => Err(format!("the room {name} is not back")),
            ended => Ok(ended.map(drop)),
        });
        restored.map_err(|why| Violation::DeadEnd.found(why))?
    }

    fn restore_options(&mut self, former: &Values) -> Result<(), Finding> {
        // The room of a group must stay members-only. The command fails for the groups that lack the room.
        for group in self.rows("group list", &[])? {
            self.run("group detach", &[&text(&group["name"]), GARDEN])?;
        }

        let present = self.options()?;
        let mut arguments = vec![GARDEN.to_owned()];
        for (name, values) in former.iter().filter(|(name, values)| present.get(*name) != Some(values)) {
            let values = if values.is_empty() { &[String::new()][..] } else { values };
            arguments.extend(values.iter().map(|value| format!("{name}={value}")));
        }

        self.run("room set", &Vec::from_iter(arguments.iter().map(String::as_str)))?.demand()
    }

    fn settings(&mut self) -> Result<Values, Finding> {
        Ok(self.rows("settings list", &[])?.iter().map(|row| (text(&row["key"]), vec![text(&row["value"])])).collect())
    }

    fn options(&mut self) -> Result<Values, Finding> {
        let values = |row: &Value| row["values"].as_array().into_iter().flatten().map(text).collect();
        Ok(self.rows("room set", &[GARDEN])?.iter().map(|row| (text(&row["name"]), values(row))).collect())
    }

    /// Asks the node of the last command, which has surely applied that. The transcript would only be cluttered by the rows.
    pub fn rows(&self, command: &str, arguments: &[&str]) -> Result<Vec<Value>, Finding> {
        let node = self.last_node()?;
        let words: Vec<&str> = command.split(' ').chain(arguments.iter().copied()).chain(["--json"]).collect();

        let printed = self.arena.tell(node, &words)?;
        Ok(serde_json::from_str(&printed).map_err(|error| format!("`{command}` printed no list: {error}"))?)
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn is_address_of(address: &Value, name: &str) -> bool {
    address.as_str().and_then(|address| address.split_once('@')).is_some_and(|(local, _)| local == name)
}
