//! An app that uploads files and reads them back. It picks a random node for each PUT and GET.

use conclave_client::Connection;
use tokio::time::timeout;

use super::http::{Slot, UPLOAD_SERVICE, sha256};
use super::{Actor, Attempt, PATIENCE};
use crate::arena::side_ports::SidePorts;
use crate::judge::PhoneEvent;

/// In bytes. Nodes copy the largest size in two pieces.
const SIZES: [usize; 6] = [1, 700, 4096, 9000, 30_000, 300_000];

/// The content repeats after this many bytes. It is a prime, so no two pieces of a file are equal.
const PERIOD: usize = 1021;

const PAUSE_MS_MAX: u64 = 2500;

struct File {
    name: String,
    slot: Slot,
    content: Vec<u8>,
}

pub(super) async fn play(mut actor: Actor) {
    let (mut files, mut connection) = (Vec::new(), None);
    while !actor.are_faults_over() {
        let round = upload(&mut actor, &mut connection, &mut files).await;
        if let Some(newest) = files.last() {
            for file in [newest, actor.dice.pick(&files)] {
                let Ok(node) = actor.any_node() else { break };
                download(&actor, node, file).await;
            }
        }
        actor.rest(round, PAUSE_MS_MAX).await;
    }
    // Uploads must work again.
    while let failed @ Err(_) = upload(&mut actor, &mut connection, &mut files).await {
        actor.tolerate(failed).await;
    }
    for node in actor.nodes() {
        for file in &files {
            download(&actor, node, file).await;
        }
    }
}

/// Adds the file to `files` even if its PUT fails, because such a file must be whole or absent.
async fn upload(actor: &mut Actor, kept: &mut Option<Connection>, files: &mut Vec<File>) -> Attempt<()> {
    let mut connection = match kept.take() {
        Some(connection) => connection,
        None => actor.log_in().await?,
    };
    let (name, size) = (format!("{}-{}.png", actor.account, files.len()), *actor.dice.pick(&SIZES));
    let result = actor.ask(&mut connection, UPLOAD_SERVICE, "get", &Slot::request(&name, size)).await?;
    let slot = Slot::of(&result).ok_or_else(|| format!("this is no slot: {result}"))?;
    *kept = Some(connection);
    let mut content = (0..PERIOD).map(|_| actor.dice.throw() as u8).collect::<Vec<_>>().repeat(size.div_ceil(PERIOD));
    content.truncate(size);
    let node = actor.any_node()?;
    let status = timeout(PATIENCE, slot.put(node.web, &content)).await.ok().and_then(Result::ok).map(|response| response.status);
    actor.note(node.node, PhoneEvent::Put { file: name.clone(), bytes: size as u64, sha256: sha256(&content), status });
    files.push(File { name, slot, content });
    if status == Some(201) { Ok(()) } else { Err("the file is not acknowledged".into()) }
}

async fn download(actor: &Actor, node: SidePorts, file: &File) {
    let since = actor.now();
    let response = timeout(PATIENCE, file.slot.get(node.web)).await.ok().and_then(Result::ok);
    let is_intact = response.as_ref().is_some_and(|response| response.body == file.content);
    let status = response.map(|response| response.status);
    actor.note(node.node, PhoneEvent::Got { file: file.name.clone(), since, status, is_intact });
}
