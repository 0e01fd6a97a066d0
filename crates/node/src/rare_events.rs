//! Sources of rare events in the loop of a busy task.
//!
//! A `select!` subscribes to each of its sources in every iteration, and unsubscribes again. These stay subscribed, and are polled
//! only when they have woken the task.

use futures_util::StreamExt as _;
use futures_util::stream::{BoxStream, SelectAll, unfold};
use tokio::sync::watch;

pub(crate) struct RareEvents<E>(SelectAll<BoxStream<'static, E>>);

impl<E: Send + 'static> RareEvents<E> {
    pub fn new() -> Self {
        RareEvents(SelectAll::new())
    }

    pub fn add(&mut self, source: BoxStream<'static, E>) {
        self.0.push(source);
    }

    /// Gives an event for each change of the watched value.
    pub fn watch<T: Send + Sync + 'static>(&mut self, receiver: watch::Receiver<T>, event: fn(&T) -> E) {
        let changes = unfold(receiver, move |mut receiver| async move {
            receiver.changed().await.ok()?;
            let event = event(&receiver.borrow_and_update());
            Some((event, receiver))
        });
        self.add(changes.boxed());
    }

    /// `None` if all sources have ended. Cancel-safe.
    pub async fn next(&mut self) -> Option<E> {
        self.0.next().await
    }
}
