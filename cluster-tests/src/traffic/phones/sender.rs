//! The friend of a sleeping phone. It gets only one message through, because a second one would make up for a lost push.

use conclave_client::Connection;
use tokio::time::{Duration, Instant, sleep};

use super::sleeper::enter;
use super::{Actor, Attempt, accepted, answer, deadline, send};
use crate::judge::PhoneEvent;
use crate::traffic::cast::bare;
use crate::traffic::person::TICK;

/// The friend waits up to this long, which is more than the grace period, and than the time for which the phone asks to be parked.
pub(super) const DELAY_MS_MAX: u64 = 9000;

/// Sends groupchat messages, or direct messages if no room is given. Never returns.
pub(super) async fn write_once(friend: &mut Actor, phone: &Actor, room: Option<&str>) {
    sleep(Duration::from_millis(friend.dice.below(DELAY_MS_MAX))).await;
    while let failed @ Err(_) = write(friend, phone, room).await {
        friend.tolerate(failed).await;
    }
    std::future::pending().await
}

async fn write(friend: &mut Actor, phone: &Actor, room: Option<&str>) -> Attempt<()> {
    let mut connection = friend.log_in().await?;
    let id = format!("{}-{}", phone.account, friend.now());
    let (kind, to) = match room {
        Some(room) => enter(&mut connection, room, "friend").await.map(|()| ("groupchat", room.to_owned()))?,
        None => connection.enable(1, deadline()).await.map(|()| ("chat", bare(phone.account)))?,
    };
    phone.note(0, PhoneEvent::Written { send: id.clone(), to: to.clone() });
    send(&mut connection, &format!("<message type='{kind}' id='{id}' to='{to}'><body>{id}</body></message>")).await?;
    match room {
        Some(_) => drop(accepted(answer(&mut connection, &id).await?)?),
        None => acknowledged(&mut connection).await?,
    }
    phone.note(0, PhoneEvent::Acknowledged);
    // I25: the receiver's home may still refuse a direct message.
    while let Ok(stanza) = connection.next(deadline()).await {
        stanza.map(accepted).transpose()?;
    }
    Ok(())
}

async fn acknowledged(connection: &mut Connection) -> Attempt<()> {
    let deadline = deadline();
    while connection.unacknowledged() > 0 {
        if Instant::now() > deadline {
            return Err("the node does not acknowledge the message".into());
        }
        connection.next(Instant::now() + TICK).await?.map(accepted).transpose()?;
    }
    Ok(())
}
