//! The budgets of an account.
