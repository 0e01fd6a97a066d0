//! The node's end of the administration socket.

use std::convert::Infallible;
use std::fs::Permissions;
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use conclave_accounts::AccountRefusal;
use conclave_node::Node;
use conclave_node::accounts::AccountError;
use conclave_xmpp::BareJid;
use tokio::io::{AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixSocket, UnixStream};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tracing::{debug, info, warn};

use super::addresses::Domains;
use super::cluster::{Later, Membership};
use super::{
    ANSWER_BYTES_MAX, Answer, Ask, LIST_MAX, Reason, Status, backup, events, line, record, room_requests, sessions, settings,
    stopping, tokens, undraining, upkeep,
};
use crate::terminal;

/// How many administrators are served at one time; others wait. Deriving the keys of a password costs milliseconds of computing.
const CONNECTIONS_MAX: usize = 8;

/// The timeout for an admin client that neither sends nor reads.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(10);

/// The timeout for a cluster request, which may include a leader election. The client's timeout is longer.
const ANSWER_MAX: Duration = Duration::from_secs(20);

/// Creates the socket, which only this user can open. A stale socket is replaced: the caller has made sure that no other node
/// is listening.
pub fn bind(path: &Path) -> io::Result<(UnixListener, SocketFile)> {
    match std::fs::remove_file(path) {
        Err(cause) if cause.kind() != io::ErrorKind::NotFound => return Err(cause),
        _ => {}
    }
    let socket = UnixSocket::new_stream()?;
    socket.bind(path)?;
    // No program can connect before `listen`, so none can use the permissions that the file had at first.
    std::fs::set_permissions(path, Permissions::from_mode(0o600))?;
    let file = SocketFile { path: path.to_owned(), inode: std::fs::metadata(path)?.ino() };
    Ok((socket.listen(CONNECTIONS_MAX as u32)?, file))
}

/// The socket's file. It is removed when this is dropped.
pub struct SocketFile {
    path: PathBuf,
    inode: u64,
}

impl SocketFile {
    /// Whether the file is still this socket. Another process that starts with the same directory may have replaced it.
    pub fn is_in_place(&self) -> bool {
        std::fs::metadata(&self.path).is_ok_and(|file| file.ino() == self.inode)
    }
}

impl Drop for SocketFile {
    fn drop(&mut self) {
        if self.is_in_place() {
            // If this fails, the next start replaces the file.
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

/// Serves admin requests until the node shuts down.
pub async fn serve(listener: UnixListener, node: Arc<Node>) {
    let serving = accept(&listener, |stream| {
        let node = node.clone();
        async move { converse(stream, &node).await }
    });
    node.ended.run_until_cancelled(serving).await;
}

/// Gives each connection a task.
pub(super) async fn accept<F>(listener: &UnixListener, converse: impl Fn(UnixStream) -> F) -> Infallible
where
    F: Future<Output = io::Result<()>> + Send + 'static,
{
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let place = places.clone().acquire_owned().await;
        match listener.accept().await {
            Ok((stream, _)) => {
                let conversation = converse(stream);
                tokio::spawn(async move {
                    if let Err(cause) = conversation.await {
                        debug!("admin connection failed: {cause}");
                    }
                    drop(place);
                });
            }
            Err(cause) => {
                warn!("cannot accept an admin connection: {cause}; retrying");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

async fn converse(stream: UnixStream, node: &Node) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let asked = match timeout(SILENCE_MAX, line::read(&mut stream)).await? {
            Ok(Some(asked)) => asked,
            Ok(None) => return Ok(()),
            Err(cause) if cause.kind() == io::ErrorKind::InvalidData => {
                // The rest of that line cannot be told from later requests.
                return say(&mut stream, &malformed(&cause)).await;
            }
            Err(cause) => return Err(cause),
        };
        let answer = match serde_json::from_slice(&asked) {
            Ok(Ask::Backup) => return backup::send(stream, node).await,
            // This has no time limit here, because a change must not be dropped half done.
            Ok(ask) => {
                let change = record::of(&ask);
                let answer = answer(ask, node).await;
                if let Some(change) = change {
                    info!("admin request: {}: {}", terminal::escaped(&change), terminal::escaped(record::outcome(&answer)));
                }
                answer
            }
            Err(cause) => malformed(&cause),
        };
        say(&mut stream, &answer).await?;
    }
}

pub(super) async fn say(stream: &mut BufReader<UnixStream>, answer: &Answer) -> io::Result<()> {
    let mut line = serde_json::to_vec(answer)?;
    line.push(b'\n');
    debug_assert!(line.len() <= ANSWER_BYTES_MAX);
    timeout(SILENCE_MAX, stream.write_all(&line)).await?
}

pub(crate) async fn answer(ask: Ask, node: &Node) -> Answer {
    match ask {
        Ask::Status => Answer::Status(Status {
            pid: std::process::id(),
            domain: node.settings.domain.to_string(),
            service_domain: node.settings.service_domain.to_string(),
            addresses: node.addresses.clone(),
        }),
        Ask::UserAdd { name, password } => outcome(node.accounts.add(&name, &password).await),
        Ask::UserPasswd { name, password } => outcome(node.accounts.set_password(&name, &password).await),
        Ask::UserDel { name } => outcome(node.accounts.delete(&name).await),
        Ask::UserList { behind } => {
            let behind = behind.map(|text| BareJid::from_stored(&text));
            page(&node.accounts.behind(behind.as_ref(), LIST_MAX + 1))
        }
        Ask::ClusterStatus | Ask::Invite { .. } | Ask::Drain { .. } | Ask::Remove { .. } | Ask::Upgrade => {
            cluster(ask, node).await
        }
        Ask::CanStop { .. } | Ask::DrainWhenSafe { .. } | Ask::Linger { .. } => stopping::answer(ask, node).await,
        Ask::RepairTime { accept_clocks } => {
            later(Box::pin(conclave_node::probes::repair_time(node, accept_clocks)), |text| Answer::Obeyed { text }).await
        }
        Ask::Undrain { node: number, force } => undraining::answer(number, force, node).await,
        Ask::Events => events::answer(node).await,
        Ask::Log { .. } | Ask::Reload | Ask::Backup => upkeep::answer(ask, node).await,
        Ask::Settings | Ask::Set { .. } => settings::answer(ask, node).await,
        Ask::UserCheck { name, password } => match node.accounts.check(&name, &password).await {
            Ok(fits) => Answer::Checked { fits },
            Err(error) => refused(&error),
        },
        Ask::UserRooms { name, behind } => match node.accounts.find(&name) {
            Ok(account) => room_requests::of_user(node, account, behind.as_deref()).await,
            Err(error) => refused(&error),
        },
        Ask::SessionList { .. } | Ask::SessionEnd { .. } => sessions::answer(ask, node).await,
        Ask::TokenAdd { .. } | Ask::TokenList | Ask::TokenDel { .. } => tokens::answer(ask, node).await,
        Ask::RoomList { .. }
        | Ask::RoomShow { .. }
        | Ask::RoomCreate { .. }
        | Ask::RoomSet { .. }
        | Ask::RoomOptions { .. }
        | Ask::RoomAffiliations { .. }
        | Ask::RoomAffiliate { .. }
        | Ask::RoomOccupants { .. }
        | Ask::RoomRole { .. }
        | Ask::RoomModerations { .. }
        | Ask::RoomKick { .. }
        | Ask::RoomSay { .. }
        | Ask::RoomInvite { .. }
        | Ask::RoomIdle { .. }
        | Ask::RoomDestroy { .. } => {
            let domains = Domains { accounts: node.settings.domain.clone(), rooms: node.settings.service_domain.clone() };
            room_requests::answer(ask, node, &domains).await
        }
    }
}

pub(crate) async fn cluster(ask: Ask, membership: &dyn Membership) -> Answer {
    match ask {
        Ask::Invite { peer } => later(membership.invite(peer), |token| Answer::Invited { token }).await,
        Ask::Drain { node } => later(membership.drain(node), |()| Answer::Decided).await,
        Ask::Remove { node } => later(membership.remove(node), |()| Answer::Decided).await,
        Ask::Upgrade => later(membership.upgrade(), Answer::Upgraded).await,
        _ => later(membership.status(), Answer::Cluster).await,
    }
}

pub(super) async fn later<T>(asked: Later<'_, T>, answer: impl FnOnce(T) -> Answer) -> Answer {
    match timeout(ANSWER_MAX, asked).await {
        Ok(Ok(said)) => answer(said),
        Ok(Err(text)) => unavailable(text),
        Err(_) => unavailable(format!(
            "timed out after {} s waiting for the cluster; the request may still take effect",
            ANSWER_MAX.as_secs()
        )),
    }
}

pub(super) fn unavailable(text: String) -> Answer {
    Answer::Refused { reason: Reason::Unavailable, text }
}

/// Builds one page of accounts. The caller passes one extra account to signal that more follow.
pub(super) fn page(accounts: &[BareJid]) -> Answer {
    let more = accounts.len() > LIST_MAX;
    Answer::Accounts { accounts: accounts.iter().take(LIST_MAX).map(BareJid::to_string).collect(), more }
}

fn outcome(outcome: Result<BareJid, AccountError>) -> Answer {
    match outcome {
        Ok(account) => Answer::Done { account: account.to_string() },
        Err(error) => refused(&error),
    }
}

fn refused(error: &AccountError) -> Answer {
    let reason = match error {
        AccountError::Refused(AccountRefusal::Exists(_)) => Reason::Exists,
        AccountError::Refused(AccountRefusal::Absent(_)) => Reason::Absent,
        AccountError::Name(_) | AccountError::Password(_) => Reason::Invalid,
        AccountError::Refused(AccountRefusal::BeingDeleted(_)) | AccountError::Unreachable(_) => Reason::Unavailable,
    };
    Answer::Refused { reason, text: error.to_string() }
}

pub(super) fn malformed(cause: &dyn std::fmt::Display) -> Answer {
    Answer::Refused { reason: Reason::Malformed, text: format!("invalid request: {cause}") }
}
