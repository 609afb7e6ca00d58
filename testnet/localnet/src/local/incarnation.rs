//! The random ID that tells apart the runs of a network whose heights repeat, as after a revert or a reset.
//!
//! A node reads it from its home, and adds it to the positions and cursors that it returns.

use super::description::{Description, read_document, write_private};
use super::error::LocalError;
use super::folder::require_inside;
use std::num::NonZeroU64;
use std::path::Path;
use witan_rpc::view::Incarnation;

/// The file's name, in the network's folder and in each home.
const FILE: &str = "incarnation";

/// Gives the network and all its nodes a new incarnation.
pub(super) fn renew(folder: &Path, description: &Description) -> Result<(), LocalError> {
    draw(folder)?;
    let homes = description.nodes.iter().map(|node| folder.join(&node.name));
    let is_own = |home: &Path| home.is_dir() && require_inside(folder, home).is_ok();
    homes.filter(|home| is_own(home)).try_for_each(|home| install(folder, &home))
}

/// Copies the network's incarnation into a home. A network without a valid one, as from an earlier release, gets one.
pub(super) fn install(folder: &Path, home: &Path) -> Result<(), LocalError> {
    let read =
        |place: &Path| read_document(&place.join(FILE)).ok()?.text().trim().parse::<Incarnation>().ok();
    let incarnation = read(folder).map_or_else(|| draw(folder), Ok)?;
    if read(home) == Some(incarnation) { Ok(()) } else { write(home, incarnation) }
}

fn draw(folder: &Path) -> Result<Incarnation, LocalError> {
    let incarnation = Incarnation::from(rand::random::<NonZeroU64>());
    write(folder, incarnation).map(|()| incarnation)
}

fn write(place: &Path, incarnation: Incarnation) -> Result<(), LocalError> {
    write_private(&place.join(FILE), &format!("{incarnation}\n"))
}
