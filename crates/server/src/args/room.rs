//! `conclave room`.

use clap::{Args, Subcommand};

use super::{AsJson, WhichNode, time_in_seconds};

/// The arguments of `conclave room`.
#[derive(Args, Debug)]
pub struct Room {
    #[command(subcommand)]
    pub command: RoomCommand,
    #[command(flatten)]
    pub node: WhichNode,
}

/// What can be asked about rooms.
#[derive(Subcommand, Clone, Debug)]
pub enum RoomCommand {
    /// List all rooms
    List(AsJson),
    /// Show a room and its home node; the home is shown even if the room does not exist yet
    Show {
        /// garden or garden@conference.example.org
        room: String,
        #[command(flatten)]
        form: AsJson,
    },
    /// Create a room with its options and affiliations atomically; users can join it immediately
    Create {
        /// garden or garden@conference.example.org
        room: String,
        /// Options as in `conclave room set`; omitted options follow the setting `room_defaults`, but the room is always persistent
        #[arg(value_name = "OPTION=VALUE", value_parser = pair)]
        options: Vec<(String, String)>,
        /// The first owner; without one, only service admins can manage the room
        #[arg(long, value_name = "JID")]
        owner: Option<String>,
        /// Set a user's affiliation; can be repeated
        #[arg(long = "affiliate", value_name = "JID=AFFILIATION", value_parser = last_pair)]
        affiliations: Vec<(String, String)>,
    },
    /// Change options of a room; with no options given, list all options and their values
    #[command(after_help = SET_HELP)]
    Set {
        /// garden or garden@conference.example.org
        room: String,
        /// Such as roomname=Garden or membersonly=1
        #[arg(value_name = "OPTION=VALUE", value_parser = pair)]
        options: Vec<(String, String)>,
        #[command(flatten)]
        form: AsJson,
    },
    /// List the affiliations of a room
    Affiliations {
        /// garden or garden@conference.example.org
        room: String,
        #[command(flatten)]
        form: AsJson,
    },
    /// Set a user's affiliation with a room
    Affiliate {
        /// garden or garden@conference.example.org
        room: String,
        /// romeo, romeo@example.org, or a whole domain
        jid: String,
        /// owner, admin, member, outcast (a ban), or none
        affiliation: String,
        /// The reason shown to the user and the occupants
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
        /// Let a ban expire after this duration, such as 30m, 2h or 7d
        #[arg(long = "for", value_name = "TIME", value_parser = within_a_year)]
        seconds: Option<u32>,
    },
    /// List the occupants of a room
    Occupants {
        /// garden or garden@conference.example.org
        room: String,
        #[command(flatten)]
        form: AsJson,
    },
    /// Set the role of an occupant
    Role {
        /// garden or garden@conference.example.org
        room: String,
        /// The nick of the occupant
        nick: String,
        /// moderator, participant, visitor (who has no voice), or none (a kick)
        role: String,
        /// The reason shown to all occupants
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
        /// Give a visitor voice again after this duration, such as 30m, 2h or 7d; rejoining does not restore it earlier
        #[arg(long = "for", value_name = "TIME", value_parser = within_a_year)]
        seconds: Option<u32>,
    },
    /// Show the moderation log of a room: its last 200 role and affiliation changes
    Audit {
        /// garden or garden@conference.example.org
        room: String,
        #[command(flatten)]
        form: AsJson,
    },
    /// Kick an occupant, who can rejoin
    Kick {
        /// garden or garden@conference.example.org
        room: String,
        /// The nick of the occupant
        nick: String,
        /// The reason shown to all occupants
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// Send a message from the room to all occupants
    Say {
        /// garden or garden@conference.example.org
        room: String,
        /// The message text
        text: String,
        /// The message id; the room drops a duplicate of any of its last 64 ids, so a retry is safe
        #[arg(long, value_name = "ID")]
        id: Option<String>,
    },
    /// Invite a user who is online; in a members-only room the user becomes a member
    Invite {
        /// garden or garden@conference.example.org
        room: String,
        /// romeo or romeo@example.org
        jid: String,
        /// The reason shown to the user
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
    },
    /// List empty persistent rooms that have had no activity for a number of days
    Idle {
        /// The number of days without activity
        #[arg(value_parser = clap::value_parser!(u32).range(1..=36_500))]
        days: u32,
        /// Permanently destroy these rooms and all their data
        #[arg(long)]
        destroy: bool,
        #[command(flatten)]
        form: AsJson,
    },
    /// Permanently destroy a room and all its data; its occupants are notified
    #[command(after_help = DESTROY_HELP)]
    Destroy {
        /// garden or garden@conference.example.org
        room: String,
        /// The reason shown to the occupants
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
        /// The room that the occupants should join instead, on this or another service
        #[arg(long, value_name = "ROOM")]
        alternate: Option<String>,
    },
}

const DESTROY_HELP: &str = "A destroyed persistent room leaves a tombstone for 31 days: users who try to join get the reason \
and the alternate room. During that time only service admins can recreate the room, with `conclave room create` or by \
joining it.";

const SET_HELP: &str = "Repeat an option to give it several values, and use OPTION= to clear it. Other options keep \
their values.";

/// The room refuses a longer time, too.
fn within_a_year(text: &str) -> Result<u32, String> {
    let seconds = time_in_seconds(text).and_then(|seconds| u32::try_from(seconds).ok());
    seconds.filter(|seconds| *seconds > 0).ok_or_else(|| "expected a duration such as 30m, 2h or 7d".to_owned())
}

fn pair(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or_else(|| "expected OPTION=VALUE, such as roomname=Garden".to_owned())?;
    Ok((name.to_owned(), value.to_owned()))
}

/// A JID may have the sign =, an affiliation has none.
fn last_pair(text: &str) -> Result<(String, String), String> {
    let (jid, affiliation) = text.rsplit_once('=').ok_or_else(|| "expected JID=AFFILIATION, such as romeo=member".to_owned())?;
    Ok((jid.to_owned(), affiliation.to_owned()))
}
