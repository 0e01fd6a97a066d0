//! The cluster of a run, and what the run knows about its nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Instant;

use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_testkit::mock_bucket::MockBucket;

use super::backups::Backup;
use super::console::poll;
use super::fates::{Fates, with_bucket};
use super::ledger::{Duty, Kind, Ledger};
use super::plan::{Download, Impairment, Setup, Target};
use super::space::{RESERVE_BYTES, ROOMY};
use super::user::{User, account, room};
use super::{Finding, Operator, SHARDS};
use crate::arena::place::{NodeSite, free_address};
use crate::arena::runner::CHECKPOINTED;
use crate::arena::seeding::{self, OldRoom};
use crate::arena::wait::{LIMIT, START_LIMIT, within};
use crate::arena::{Arena, Ground};
use crate::traffic::phones::http::FILES_URL;

/// Each shard begins with this archive. All talk of a run is small beside it, and so causes no eviction.
pub(super) const OLD_MESSAGES: u16 = 20;
pub(super) const OLD_MESSAGE_BYTES: u16 = 25_000;

/// No run gives a node a higher number.
pub(super) const NODE_MAX: u32 = 50;

pub(super) struct Site {
    pub arena: Arena,
    pub setup: Setup,
    /// The ground of a restored cluster.
    pub ground: Ground,
    /// The directory of the run.
    pub dir: PathBuf,
    pub began: Instant,
    pub user: User,
    pub ledger: Ledger,
    pub backup: Option<Backup>,
    pub troubles: Troubles,
    /// Counts commands and logins, so that the nodes get them in turn.
    pub turn: usize,
    /// By node. Empty unless the plan has typos.
    pub apis: BTreeMap<u32, SocketAddr>,
    /// Empty unless the plan has fates.
    pub fates: Fates,
    pub bucket: Option<MockBucket>,
    /// The title of the present step.
    pub step: String,
    pub findings: Vec<Finding>,
}

/// What has happened to the nodes of one cluster. A restore ends all of it.
#[derive(Default)]
pub(super) struct Troubles {
    pub impaired: BTreeMap<u32, Impairment>,
    /// The nodes that a `remove` has named. A command can take effect although it fails.
    pub named_for_removal: BTreeSet<u32>,
    /// Those of them whose removal was neither refused nor cancelled.
    pub leaving: BTreeSet<u32>,
    /// The lost nodes whose address a new node has taken.
    pub succeeded: BTreeSet<u32>,
    pub delayed: Option<Download>,
    /// How far the time server is ahead, in milliseconds.
    pub clocks_ahead_ms: i64,
}

impl Troubles {
    pub fn may_leave(&self, node: u32) -> bool {
        self.named_for_removal.contains(&node) || self.succeeded.contains(&node)
    }
}

impl Site {
    /// Creates a cluster by the program's own commands, and gives each shard an account, a room with an archive, and a file.
    pub fn create(operator: &Operator, setup: Setup, dir: &Path) -> Result<Site, Finding> {
        let apis: BTreeMap<u32, SocketAddr> =
            (1..=NODE_MAX).filter(|_| setup.has_typos).map(|node| (node, free_address())).collect();
        let with_api = |ground: Ground, (node, api): (&u32, &SocketAddr)| ground.with_at(*node, "CONCLAVE_API", &api.to_string());
        let mut ground = apis.iter().fold(ground(operator, setup).said_in(dir), with_api);

        let bucket = setup.has_bucket.then(MockBucket::start);
        if let Some(bucket) = &bucket {
            ground = with_bucket(ground, bucket, dir)?;
        }

        let mut first = ground.clone().with("CONCLAVE_INITIAL_NODES", &setup.nodes.to_string());
        if let Some(released) = &operator.programs.released {
            first = Ground { program: released.to_string_lossy().into_owned(), ..first }.and(&ground.program);
        }

        let mut site = Site {
            arena: Arena::without_nodes(first)?,
            setup,
            ground,
            dir: dir.to_owned(),
            began: Instant::now(),
            user: User::new()?,
            ledger: Ledger::default(),
            backup: None,
            troubles: Troubles::default(),
            turn: 0,
            apis,
            fates: Fates::default(),
            bucket,
            step: String::new(),
            findings: Vec::new(),
        };
        site.place(1, free_address())?;
        site.arena.begin(1)?;
        site.grow_to(setup.nodes as usize)?;
        site.arena.await_serving(1, START_LIMIT)?;
        site.await_placed()?;

        if setup.has_fates {
            site.begin_fates()?;
            return Ok(site);
        }

        site.fill()?;
        if setup.has_typos {
            site.add_belongings()?;
        }
        site.check_service()?;
        if setup.purges_logs {
            std::thread::sleep(CHECKPOINTED);
        }
        Ok(site)
    }

    /// Gives a node that no invitation has made its settings and its volume.
    pub fn place(&self, node: u32, peer: SocketAddr) -> Result<(), String> {
        self.arena.place(node, NodeSite::new(self.arena.node_dir(node), peer))?;
        self.arena.set_volume(node, Some(ROOMY))
    }

    fn await_placed(&self) -> Result<(), String> {
        poll(START_LIMIT, "a new cluster", || {
            let status = self.status()?;
            let is_sound = status.reasons.iter().all(|reason| reason.contains("only two nodes"));
            let is_ready = status.groups.len() > SHARDS.into() && is_sound && status.are_replicas_placed();
            if is_ready { Ok(()) } else { Err(status.reasons.join("; ")) }
        })
    }

    fn fill(&mut self) -> Result<(), String> {
        let mut rooms = Vec::new();
        for shard in 0..SHARDS {
            let mut bodies = Vec::new();
            for _ in 0..OLD_MESSAGES {
                let id = self.user.next_item(OLD_MESSAGE_BYTES);
                self.ledger.acknowledge(id, shard, Kind::Imported);
                bodies.push(id.text());
            }
            rooms.push(OldRoom { name: room(shard), bodies });
        }

        let accounts: Vec<String> = (0..SHARDS).map(account).collect();
        seeding::import(&self.arena, &accounts, &rooms)?;
        self.ledger.accounts.extend(accounts);
        (0..SHARDS).try_for_each(|shard| within(START_LIMIT, "an upload", || self.upload(shard)))
    }

    /// The members that run, and have no fault.
    pub fn sound(&self) -> Vec<u32> {
        let up = self.arena.up();
        self.arena.nodes().into_iter().filter(|node| up.contains(node) && !self.troubles.impaired.contains_key(node)).collect()
    }

    pub fn staying(&self) -> Vec<u32> {
        self.arena.nodes().into_iter().filter(|node| !self.troubles.leaving.contains(node)).collect()
    }

    pub fn nodes_with_disks(&self) -> Vec<u32> {
        self.arena.nodes().into_iter().filter(|node| self.impairment(*node) != Some(Impairment::LostDisk)).collect()
    }

    pub fn impairment(&self, node: u32) -> Option<Impairment> {
        self.troubles.impaired.get(&node).copied()
    }

    pub fn has_released_nodes(&self) -> bool {
        self.arena.other.is_some() && self.arena.with_other_program() != self.arena.nodes()
    }

    /// The nodes at which commands and clients should work. If possible, they are not being removed.
    fn usable(&self) -> Vec<u32> {
        let sound = self.sound();
        let staying: Vec<u32> = self.staying().into_iter().filter(|node| sound.contains(node)).collect();
        [staying, sound].into_iter().find(|nodes| !nodes.is_empty()).unwrap_or_else(|| self.arena.awake())
    }

    /// The node for the next command or login.
    pub fn next_node(&mut self) -> Result<u32, String> {
        self.turn += 1;
        self.last_node()
    }

    pub fn last_node(&self) -> Result<u32, String> {
        self.usable().into_iter().cycle().nth(self.turn).ok_or_else(|| "no node runs".to_owned())
    }

    pub fn status(&self) -> Result<ClusterStatus, String> {
        poll(LIMIT, "a status", || {
            self.usable().into_iter().find_map(|node| self.arena.status_at(node).ok()).ok_or_else(|| "no node answers".to_owned())
        })
    }

    pub fn choose(&self, target: Target) -> Result<u32, String> {
        let sound = self.sound();
        let chosen = match target {
            Target::Sound(count) => sound.iter().copied().cycle().nth(count.into()),
            Target::Impaired => self.troubles.impaired.keys().next().copied(),
            Target::Leaving => self.troubles.leaving.first().copied(),
            Target::Newest => sound.last().copied(),
            Target::MetaLeader => self.status()?.groups.first().and_then(|meta| meta.leader),
            Target::RarestCopy => {
                let holders = self.holders();
                let due = self.ledger.ids(|item| item.duty == Duty::Keep && !matches!(item.kind, Kind::Said { .. }));
                due.iter().filter_map(|id| holders.get(id)).min_by_key(|nodes| nodes.len()).map(|nodes| nodes[0])
            }
        };

        let chosen = chosen.filter(|node| self.arena.nodes().contains(node));
        let node = chosen.or(self.usable().first().copied()).ok_or("no node runs")?;
        self.note(&format!("the target is node {node}"));
        Ok(node)
    }
}

/// The voters of a shard.
pub(super) fn voters(status: &ClusterStatus, shard: u16) -> &[u32] {
    status.groups.iter().find(|group| group.shard == Some(shard)).map_or(&[], |group| &group.voters)
}

fn ground(operator: &Operator, setup: Setup) -> Ground {
    let mut ground = Ground::new(&operator.programs.tested.to_string_lossy(), setup.nodes)
        .with_side_ports()
        .with("CONCLAVE_SHARDS", &SHARDS.to_string())
        .with("CONCLAVE_FILES_URL", FILES_URL)
        .with("CONCLAVE_NODE_SILENT_MS", "3000")
        .with("CONCLAVE_REPAIR_AFTER_SECONDS", if setup.repairs { "2" } else { "0" })
        .with("CONCLAVE_DISK_RESERVE_BYTES", &RESERVE_BYTES.to_string())
        // At a real site, archives and files dwarf the log. Here one new segment of the log would fill a small volume.
        .with("FORGETFUL_UNCOUNTED", "/raft/");

    if !setup.has_fates {
        // The imported messages are older than the default of a release.
        ground = ground.with("CONCLAVE_ARCHIVE_DAYS", "0");
    }
    if setup.has_small_trash {
        ground = ground.with("CONCLAVE_ROOMS_MAX", "100");
    }
    if setup.purges_logs {
        ground = ground.with("CONCLAVE_LOG_ENTRIES_KEPT", "0");
    }
    if setup.has_typos {
        ground = ground.with("CONCLAVE_FILES_DAYS", "30");
    }
    if setup.has_zones {
        for node in 1..=NODE_MAX {
            ground = ground.with_at(node, "CONCLAVE_ZONE", &format!("zone{}", node % 3));
        }
    }
    if let Some(bug) = &operator.planted {
        ground = ground.with("CONCLAVE_PLANTED", bug);
    }
    ground
}
