//! The random ID that tells apart the runs of a network whose heights repeat, as after a revert or a reset.
//!
//! A node reads it from its home and adds it to the positions and cursors that it returns.

use super::description::{Description, read_document, write_private};
use super::error::LocalError;
use std::num::NonZeroU64;
use std::path::Path;

/// The file's name, in the network's folder and in each home.
const FILE: &str = "incarnation";

/// Gives the network and all its nodes a new incarnation.
pub(super) fn renew(folder: &Path, description: &Description) -> Result<(), LocalError> {
    let text = format!("{:016x}\n", rand::random::<NonZeroU64>());
    description
        .nodes
        .iter()
        .try_for_each(|node| write_private(&folder.join(&node.name).join(FILE), &text))?;
    write_private(&folder.join(FILE), &text)
}

/// Gives an incarnation to a network that an earlier release created.
pub(super) fn ensure(folder: &Path, description: &Description) -> Result<(), LocalError> {
    if folder.join(FILE).exists() { Ok(()) } else { renew(folder, description) }
}

/// Copies the incarnation of a network or a node, if it has one, into a new home.
pub(super) fn inherit(source: &Path, home: &Path) -> Result<(), LocalError> {
    let file = source.join(FILE);
    if file.exists() { write_private(&home.join(FILE), read_document(&file)?.text()) } else { Ok(()) }
}
