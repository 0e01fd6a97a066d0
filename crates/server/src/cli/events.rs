//! `conclave events`: prints the feed of events, or forwards it as webhooks.

mod backoff;
mod cursor_file;
mod forward;
mod metrics;
mod page_size;
mod receiver;
mod set_aside;
mod source;

use std::error::Error;
use std::io::{ErrorKind, Write};

use clap::{Args, Subcommand};
use conclave_config::LogFormat;
use conclave_daemon::admin::LIST_MAX;
use conclave_daemon::admin::operations::feed::{NOW, OLDEST};
use conclave_daemon::run::Signals;
use conclave_daemon::terminal;
use conclave_node::telemetry::logging;
use serde_json::Value;

use crate::complaint::complain;
use backoff::Backoff;
use source::{ReadError, Source, SourceArgs};

#[derive(Args, Debug)]
pub struct EventsArgs {
    #[command(subcommand)]
    command: Option<EventsCommand>,
    /// Where to begin: now, oldest, or a cursor. `forward` ignores this once its cursor file exists [default: now; for `forward`,
    /// oldest]
    #[arg(long, value_name = "CURSOR", global = true)]
    after: Option<String>,
    /// Exit at the end of the feed, and do not wait for new events
    #[arg(long, requires = "after")]
    no_follow: bool,
    /// Print each event as one line of JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    source: SourceArgs,
}

#[derive(Subcommand, Debug)]
enum EventsCommand {
    /// Post the events to a URL as signed webhooks, in order, and retry until it accepts them
    Forward(forward::ForwardArgs),
}

pub fn run(args: &EventsArgs, out: &mut impl Write) -> Result<(), Box<dyn Error>> {
    logging::init("info", LogFormat::Human);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let outcome = runtime.block_on(run_until_signal(args, out));

    // A read from a frozen node may still block its thread.
    runtime.shutdown_background();
    Ok(outcome?)
}

async fn run_until_signal(args: &EventsArgs, out: &mut impl Write) -> Result<(), String> {
    let source = Source::new(&args.source)?;
    if source.records_nothing().await {
        complain(&"the cluster records no events; to record all, run `conclave settings set events '*'`");
    }

    let Some(EventsCommand::Forward(forwarding)) = &args.command else { return watch(args, source, out).await };
    if args.no_follow || args.json {
        return Err("`events forward` takes neither --no-follow nor --json".to_owned());
    }

    // As the first process of a container, the forwarder would ignore a signal without a handler.
    let signals = Signals::new().map_err(|cause| format!("cannot install the signal handlers: {cause}"))?;
    tokio::select! {
        outcome = forward::run(forwarding, source, args.after.as_deref().unwrap_or(OLDEST)) => outcome,
        _ = signals.wait() => Ok(()),
    }
}

async fn watch(args: &EventsArgs, mut source: Source, out: &mut impl Write) -> Result<(), String> {
    let mut cursor = args.after.as_deref().unwrap_or(NOW).to_owned();
    let mut backoff = Backoff::default();
    let mut has_read = false;

    loop {
        let follows = has_read && !args.no_follow;
        let page = match source.read(&cursor, LIST_MAX, follows).await {
            Ok(page) => page,
            Err(ReadError::Cursor(cause)) => return Err(terminal::escaped(&cause)),
            // The cause is probably a wrong flag.
            Err(ReadError::Failed(cause)) if !has_read => return Err(terminal::escaped(&cause)),
            Err(ReadError::Failed(cause) | ReadError::Unavailable(cause)) => {
                match follows {
                    true => backoff.pause(&cause).await,
                    false => backoff.pause_or_give_up(&cause).await?,
                }
                continue;
            }
        };
        has_read = true;
        cursor = page.next;

        let text: String = page.events.iter().map(|event| line(event, args.json)).collect();
        match out.write_all(text.as_bytes()) {
            Err(cause) if cause.kind() == ErrorKind::BrokenPipe => return Ok(()),
            written => written.map_err(|cause| format!("cannot write the events: {cause}"))?,
        }

        if !args.no_follow || page.unavailable.is_empty() {
            backoff.succeeded();
        }
        if args.no_follow && page.events.is_empty() {
            match page.unavailable.as_slice() {
                [] => return Ok(()),
                shards => {
                    let cause = format!("the shards {shards:?} are unavailable, and may have further events");
                    backoff.pause_or_give_up(&cause).await?;
                }
            }
        }
    }
}

fn line(event: &Value, as_json: bool) -> String {
    if as_json {
        return terminal::json(&event.to_string()) + "\n";
    }

    let [time, kind, room] = ["timestamp", "type", "room"].map(|field| event[field].as_str().unwrap_or("-"));
    terminal::line(&format!("{time}  {kind}  {room}  {}", event["data"]))
}

#[test]
fn an_event_is_one_line_without_control_characters() {
    let event = serde_json::json!({"timestamp": "T", "type": "message.sent", "data": {"body": "a\n\u{9b}2J"}});
    assert_eq!(line(&event, false), "T  message.sent  -  {\"body\":\"a\\n\\u{9b}2J\"}\n");
    assert!(line(&event, true).contains(r#""a\n\u009b2J""#));
}
