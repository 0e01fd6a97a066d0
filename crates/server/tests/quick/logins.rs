//! What the server offers and accepts at a login.
