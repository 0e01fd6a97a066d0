//! A shared pointer that hides its target's fields from the compiler's proofs of `Send` and `Sync`.
//!
//! The compiler repeats such a proof in each generic function and each gRPC method. For a type that contains openraft's handle,
//! one proof takes a quarter of a second. A trait object ends the proof, at the price of an indirect call for each access.

use std::borrow::Borrow;
use std::ops::Deref;
use std::sync::Arc;

pub(crate) struct Opaque<T>(Arc<dyn Borrow<T> + Send + Sync>);

impl<T: Send + Sync + 'static> Opaque<T> {
    pub fn new(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Deref for Opaque<T> {
    type Target = T;

    fn deref(&self) -> &T {
        (*self.0).borrow()
    }
}

impl<T> Clone for Opaque<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}
