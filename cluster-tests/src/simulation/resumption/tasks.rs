//! Tasks without a runtime. Nothing wakes a task: all are polled after each step of the clock.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

/// A value that another task supplies.
pub type Slot<T> = Rc<Cell<Option<T>>>;

type Task = Pin<Box<dyn Future<Output = ()>>>;

#[derive(Default)]
pub struct Tasks {
    now: Cell<u64>,
    all: RefCell<Vec<Task>>,
}

impl Tasks {
    /// Milliseconds since the beginning.
    pub fn now(&self) -> u64 {
        self.now.get()
    }

    pub fn elapsed(&self) -> Duration {
        Duration::from_millis(self.now())
    }

    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.all.borrow_mut().push(Box::pin(task));
    }

    /// Advances the clock, and polls each task once, including those that this step spawns.
    pub fn step(&self, milliseconds: u64) {
        self.now.set(self.now() + milliseconds);
        let (mut pending, mut context) = (Vec::new(), Context::from_waker(Waker::noop()));
        while !self.all.borrow().is_empty() {
            let mut tasks = self.all.take();
            tasks.retain_mut(|task| task.as_mut().poll(&mut context).is_pending());
            pending.append(&mut tasks);
        }
        self.all.replace(pending);
    }

    pub fn clear(&self) {
        drop(self.all.take());
    }

    pub async fn sleep(&self, milliseconds: u64) {
        let end = self.now() + milliseconds;
        until(|| self.now() >= end).await;
    }

    pub async fn timeout<T>(&self, limit: Duration, task: impl Future<Output = T>) -> Option<T> {
        let end = self.now() + limit.as_millis() as u64;
        unless(|| self.now() >= end, task).await
    }
}

pub async fn until(mut holds: impl FnMut() -> bool) {
    poll_fn(|_| if holds() { Poll::Ready(()) } else { Poll::Pending }).await;
}

pub async fn filled<T>(slot: Slot<T>) -> T {
    poll_fn(|_| slot.take().map_or(Poll::Pending, Poll::Ready)).await
}

/// Runs `task`, but drops it as soon as `is_over` holds.
pub async fn unless<T>(mut is_over: impl FnMut() -> bool, task: impl Future<Output = T>) -> Option<T> {
    let mut task = pin!(task);
    poll_fn(|context| if is_over() { Poll::Ready(None) } else { task.as_mut().poll(context).map(Some) }).await
}
