//! The event loop that hosts the replicas, with all that surrounds it: home, configuration, keys, the disk's writers,
//! the judges of incoming messages, and the answers to users.

mod admin;
mod backend;
mod batch_queue;
mod client_signatures;
mod clock;
pub mod config;
mod disk;
mod epoch_view;
mod error;
mod event_loop;
mod faults;
pub mod genesis_file;
mod groups;
pub mod home;
mod inbound;
pub mod keys;
mod limits;
mod logging;
mod metrics;
mod priority;
mod progress;
mod readiness_log;
mod rehearsal;
mod remote_groups;
mod run;
mod shared;
mod shortage;
mod signals;
mod signatures;
mod signing_records;
mod submission;
mod timers;
mod wire;
mod writers;

pub use epoch_view::epoch_view;
pub use error::NodeError;
pub use run::run;
