//! Who may call what: tokens, their grants, and the rule of each method.

pub(super) mod auth;
pub(super) mod grant;
pub(super) mod rules;
pub(super) mod tokens;
