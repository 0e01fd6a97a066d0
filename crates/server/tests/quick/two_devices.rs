//! Accounts with several sessions, of which one loses its connection.
