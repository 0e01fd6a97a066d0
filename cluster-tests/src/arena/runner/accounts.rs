//! The operator's part in the traffic `contacts`: it adds the accounts, replaces one, and looks at the outboxes.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::{JoinHandle, block_in_place, spawn_blocking};

use super::{ARRIVED_MAX, HEALED_MAX, Order, QUIET_MAX};
use crate::arena::{Arena, queries};
use crate::dice::Dice;
use crate::judge::{AccountEvent, Event, Phase};
use crate::traffic::contacts::{Contacts, NAMES, Surroundings};
use crate::traffic::recorder::Recorder;

const OUTBOX_AGE: &str = "conclave_outbox_age_seconds";

/// The devices of a run; none if its order has no direct messages.
#[derive(Default)]
pub(super) struct Devices {
    contacts: Option<Contacts>,
    replacing: Option<JoinHandle<Result<(), String>>>,
}

impl Devices {
    /// Returns when all have logged in. The faults must begin then.
    pub async fn begin(
        order: &Order,
        arena: &Arc<Arena>,
        recorder: &Recorder,
        phase: watch::Receiver<Phase>,
    ) -> Result<Devices, String> {
        if !order.has_direct_messages() {
            return Ok(Devices::default());
        }
        block_in_place(|| arena.add_accounts(&NAMES))?;
        let (doors, recorder, progress) = (arena.doors(), recorder.clone(), watch::Sender::default());
        let contacts =
            Contacts::begin(Surroundings { seed: order.seed, is_steady: order.upgrades > 0, doors, recorder, phase, progress });
        contacts.arrived(ARRIVED_MAX).await?;
        let (around, arena, pause) = (contacts.around.clone(), arena.clone(), until_deletion(order));
        let replace = move || {
            std::thread::sleep(pause);
            around.replace_account(|name| arena.recreate_account(name, HEALED_MAX))
        };
        Ok(Devices { contacts: Some(contacts), replacing: (!order.needs_two_versions()).then(|| spawn_blocking(replace)) })
    }

    /// Waits until the deleted account is there again.
    pub async fn replaced(&mut self) -> Result<(), String> {
        let Some(replacing) = self.replacing.take() else { return Ok(()) };
        replacing.await.map_err(|error| error.to_string())?
    }

    /// Records the outboxes, and waits until the devices have read everything.
    pub async fn look(self, arena: &Arena) -> Result<(), String> {
        let Some(contacts) = self.contacts else { return Ok(()) };
        for node in arena.up() {
            let age = block_in_place(|| queries::gauge(arena.http(node)?, OUTBOX_AGE))?;
            let seconds = age.ok_or_else(|| format!("node {node} has no metric {OUTBOX_AGE}"))?;
            contacts.around.recorder.record("admin", node, "", Event::Account(AccountEvent::Outbox { seconds }));
        }
        contacts.audited(QUIET_MAX).await
    }
}

/// A moment in the middle half of the faults, so that both accounts of the name have time to do something.
fn until_deletion(order: &Order) -> Duration {
    order.safety * (25 + Dice::new(order.seed).below(50) as u32) / 100
}
