//! Code that several commands share. Nothing here uses a command.

pub(crate) mod arguments;
pub(crate) mod bad_lines;
pub(crate) mod clock;
pub(crate) mod config;
pub(crate) mod contact;
pub(crate) mod contracts;
pub(crate) mod document;
pub(crate) mod epoch_proofs;
pub(crate) mod follow;
pub(crate) mod genesis;
pub(crate) mod governance;
pub(crate) mod identity;
pub(crate) mod keys;
pub(crate) mod maintenance;
pub(crate) mod names;
pub(crate) mod nodes;
pub(crate) mod outcome;
pub(crate) mod remote;
pub(crate) mod runtime;
pub(crate) mod scenario;
pub(crate) mod signing;
pub(crate) mod submitting;
pub(crate) mod text;
pub(crate) mod transaction;
pub(crate) mod validators;
pub(crate) mod views;
