//! The names of the validators that blocks and seals refer to by index.

use crate::context::Context;
use crate::support::contact::{Contact, Search};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use witan_input::text::escape;
use witan_rpc::Client;
use witan_types::{Epoch, GroupId, ValidatorIndex};

/// The time allowed for a lookup. Output is more useful without names than late.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause after a failed lookup. A node's root group may not have reached the epoch yet.
const RETRY_AFTER: Duration = Duration::from_secs(10);
const MAX_CACHED_EPOCHS: usize = 64;

type Members = BTreeMap<ValidatorIndex, String>;

/// Looks up the members of one group. An index has a meaning only within its epoch.
pub(crate) struct Names<'a> {
    /// None for JSON output, which has no names.
    contact: Option<&'a Contact>,
    group: GroupId,
    /// Each epoch's members, or the time at which their lookup failed.
    epochs: BTreeMap<Epoch, Result<Members, Instant>>,
}

impl<'a> Names<'a> {
    pub(crate) fn new(contact: &'a Contact, group: GroupId, context: &Context) -> Names<'a> {
        Names { contact: (!context.output.is_json()).then_some(contact), group, epochs: BTreeMap::new() }
    }

    /// The names at these indexes, with commas. An index is shown as `#3` if no node tells the epoch's members.
    pub(crate) async fn of(&mut self, epoch: Epoch, indexes: &[ValidatorIndex]) -> String {
        let is_due =
            |known: &Result<Members, Instant>| known.as_ref().is_err_and(|at| at.elapsed() > RETRY_AFTER);
        if self.epochs.get(&epoch).is_none_or(is_due) {
            if self.epochs.len() >= MAX_CACHED_EPOCHS {
                self.epochs.clear();
            }
            let members = self.look_up(epoch).await.ok_or_else(Instant::now);
            self.epochs.insert(epoch, members);
        }
        let members = self.epochs.get(&epoch).and_then(|known| known.as_ref().ok());
        let name = |index: &ValidatorIndex| {
            members
                .and_then(|members| members.get(index))
                .map_or_else(|| format!("#{index}"), |name| escape(name))
        };
        indexes.iter().map(name).collect::<Vec<_>>().join(", ")
    }

    async fn look_up(&self, epoch: Epoch) -> Option<Members> {
        let question = async |node: &Client| node.epoch(self.group, Some(epoch), false).await;
        let answer = Box::pin(self.contact?.answer_of_any(Search::default(), question));
        let view = tokio::time::timeout(LOOKUP_TIMEOUT, answer).await.ok()?.ok()?;
        Some(view.members.into_iter().map(|member| (member.index, member.name)).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_index_is_never_named_after_another_epoch() {
        let first = [(ValidatorIndex(0), "a\nb".to_owned()), (ValidatorIndex(1), "c".to_owned())].into();
        let mut names = Names { contact: None, group: GroupId(1), epochs: [(Epoch(1), Ok(first))].into() };
        let indexes = [0, 1, 2].map(ValidatorIndex);
        assert_eq!(names.of(Epoch(1), &indexes).await, "a\\nb, c, #2");
        assert_eq!(names.of(Epoch(2), &indexes).await, "#0, #1, #2");
    }
}
