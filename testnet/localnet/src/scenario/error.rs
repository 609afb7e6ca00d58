//! Scenario errors.

use std::path::PathBuf;

/// An error reading or running a scenario.
#[derive(Debug, thiserror::Error)]
pub enum ScenarioError {
    /// The file cannot be read.
    #[error("cannot read {}: {why}", path.display())]
    File {
        /// The file's path.
        path: PathBuf,
        /// The cause.
        why: String,
    },
    /// The file is not valid TOML, has an invalid key or value, or has several problems.
    #[error("{name}: {why}")]
    Text {
        /// The file's name.
        name: String,
        /// The problems, with their positions.
        why: String,
    },
    /// The file is well-formed but breaks one validation rule.
    #[error("{name}:{line}: {why}")]
    Nonsense {
        /// The file's name.
        name: String,
        /// The line number, starting at 1.
        line: usize,
        /// The problem, the value involved and what was expected.
        why: String,
    },
    /// The simulator does not support this network.
    #[error("{name}: {why}")]
    CannotRun {
        /// The file's name.
        name: String,
        /// The cause.
        why: String,
    },
    /// The network failed to start, or an operation on it failed.
    #[error("{0}")]
    Stage(String),
}
