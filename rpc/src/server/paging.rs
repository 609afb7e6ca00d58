//! Keeps a paginated list from continuing on another chain than the one on which it began.
//!
//! A cursor ends with the generations of the blocks that it depends on. Those of genesis are omitted, so released nodes
//! understand every cursor until there is a recovery. In a local network, its incarnation comes last.

pub(super) mod cursor;

use super::Backend;
use super::lineage::Lineages;
use crate::error::RpcError;
use crate::view::{Bookmark, Generation, Incarnation, Position};
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::codec::bounded;
use witan_types::genesis::MAX_GROUP_IDS;
use witan_types::{GroupId, Height};

const SEPARATOR: char = '.';

/// The newest block of each group that a cursor depends on. `Height::MAX` stands for an unknown one.
pub(super) type Blocks = Vec<(GroupId, Height)>;

#[derive(Default, BorshSerialize, BorshDeserialize)]
struct Suffix(#[borsh(deserialize_with = "bounded::<MAX_GROUP_IDS, _, _>")] Vec<(GroupId, Generation)>);

/// The request for one page.
pub(super) struct Paging<'a> {
    backend: &'a dyn Backend,
    before: Lineages,
    suffix: Suffix,
    /// The request's cursor without its generations.
    pub(super) cursor: Option<&'a str>,
}

impl<'a> Paging<'a> {
    /// Call it before the page is read.
    pub(super) fn begin(backend: &'a dyn Backend, text: Option<&'a str>) -> Result<Paging<'a>, RpcError> {
        let (text, incarnation) = text.map(Incarnation::split).unzip();
        if Incarnation::differ(backend.incarnation(), incarnation.flatten()) {
            return Err(RpcError::Abandoned { group: GroupId::ROOT });
        }
        let (cursor, suffix) = match text.and_then(|text| text.split_once(SEPARATOR)) {
            Some((plain, suffix)) => (Some(plain), cursor::read(suffix)?),
            None => (text, Suffix::default()),
        };
        Ok(Paging { backend, before: Lineages::read(backend), suffix, cursor })
    }

    pub(super) fn groups(&self) -> impl Iterator<Item = GroupId> {
        self.before.groups()
    }

    /// Returns the page, unless the request's cursor depends on discarded `blocks`. This comes after the read, which a
    /// recovery may overtake, and replaces its error, such as a height above the new tip.
    pub(super) fn confirm<T>(&self, blocks: Blocks, page: Result<T, RpcError>) -> Result<T, RpcError> {
        let lineages = Lineages::read(self.backend);
        for (group, height) in blocks {
            let given = self.suffix.0.iter().find(|(id, _)| *id == group).map(|(_, generation)| *generation);
            match lineages.check(group, height, given.unwrap_or_default()) {
                // The read has a better error for an unknown group.
                Err(error) if error.retryable() && given.is_none() => {}
                checked => checked?,
            }
        }
        page
    }

    /// Whether a recovery since `begin` has changed the generation of one of these blocks.
    pub(super) fn is_overtaken(&self, blocks: &[(GroupId, Height)]) -> bool {
        let now = Lineages::read(self.backend);
        blocks.iter().any(|(group, height)| now.at(*group, *height) != self.before.at(*group, *height))
    }

    pub(super) fn bookmark(&self, position: Position) -> Bookmark {
        self.before.bookmark(position)
    }

    /// Completes the next page's cursor.
    pub(super) fn next(&self, plain: String, blocks: Blocks) -> String {
        let at = |(group, height): (GroupId, Height)| {
            Some((group, self.before.at(group, height)?.without_incarnation()))
        };
        let all = blocks.into_iter().filter_map(at);
        let suffix = Suffix(all.filter(|(_, generation)| *generation != Generation::default()).collect());
        let text =
            if suffix.0.is_empty() { plain } else { format!("{plain}{SEPARATOR}{}", cursor::write(&suffix)) };
        text + &Incarnation::suffix(self.before.incarnation)
    }
}
