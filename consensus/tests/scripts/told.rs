//! The interface between the script runner and an engine.

use super::command::Command;
use crate::common::base;
use crate::common::stage::{Stage, Staged};
use std::collections::BTreeMap;
use std::time::Duration;
use witan_consensus::engine::{EngineStatus, Seq};
use witan_types::{BlockId, Header, Height};

/// An engine's script adapter: formats messages and records, selects timers, and forges Byzantine messages.
pub trait Told: Staged {
    /// The letter for views in scripts: `r` (round), `v` (view) or `t` (term). Outputs print it before a view number,
    /// and commands use it to filter messages, as in `r=1`.
    const VIEW: &'static str;

    /// A block's short name. [`Names`] appends `'` to distinguish blocks with the same name.
    fn block_name(header: &Header) -> String {
        format!("{}@{}", header.height, header.tag)
    }

    /// One word for the kind of a message.
    fn kind(message: &Self::Message) -> &'static str;

    /// The view to which a message belongs, if any.
    fn view(message: &Self::Message) -> Option<u64>;

    /// The height to which a message refers, if any.
    fn height(_message: &Self::Message) -> Option<Height> {
        None
    }

    /// Formats a message as one short line that starts with its kind.
    fn message(message: &Self::Message, names: &Names) -> String;

    /// Describes the changes that the `new` records make relative to `before`, in a few words each.
    fn records(before: &[(Seq, Self::Record)], new: &[(Seq, Self::Record)], names: &Names) -> Vec<String>;

    /// Returns the header of the block in a record, if any. Some engines write a block before sending it, so the script
    /// runner must learn of the block from the record.
    fn recorded(_record: &Self::Record) -> Option<&Header> {
        None
    }

    /// Translates a script's timer `name` into the engine timers to fire. `set` holds the timers that the engine has
    /// requested. Some engines check the clock when a timer fires, so each result also says how far to advance the
    /// clock first.
    fn timers(
        name: &str,
        status: &EngineStatus,
        set: &[(Self::Timer, Duration)],
    ) -> Vec<(Self::Timer, Duration)>;

    /// Builds a Byzantine message from the arguments of a `forge` command, signing only with the key of `liar`.
    fn forge(scene: &mut Scene<Self>, liar: usize, command: &mut Command) -> Result<Self::Message, String>;
}

/// Short names for blocks, assigned in order of first appearance.
pub struct Names {
    by_id: BTreeMap<BlockId, String>,
    by_name: BTreeMap<String, Header>,
}

impl Default for Names {
    fn default() -> Names {
        let (by_id, by_name) = ([(base().id(), "base".to_owned())], [("base".to_owned(), base())]);
        Names { by_id: by_id.into(), by_name: by_name.into() }
    }
}

impl Names {
    /// Gives a block its name, unless it has one.
    pub fn learn<E: Told>(&mut self, header: &Header) {
        let id = header.id();
        if self.by_id.contains_key(&id) {
            return;
        }
        let mut name = E::block_name(header);
        while self.by_name.contains_key(&name) {
            name.push('\'');
        }
        self.by_id.insert(id, name.clone());
        self.by_name.insert(name, header.clone());
    }

    /// A block's name.
    pub fn of(&self, id: BlockId) -> &str {
        self.by_id.get(&id).map_or("?", String::as_str)
    }

    /// Returns the name of a certificate's block. `view` is the view that the certificate claims. If the block was
    /// proposed in a different view, appends "as of `view`" to show the mismatch.
    pub fn claimed(&self, id: BlockId, view: u64) -> String {
        let name = self.of(id);
        let own = self.by_name.get(name).filter(|_| name != "base").map_or(0, |header| header.tag);
        if own == view { name.to_owned() } else { format!("{name} as of {view}") }
    }

    /// Looks up a block's header by name.
    pub fn header(&self, name: &str) -> Result<&Header, String> {
        self.by_name.get(name).ok_or_else(|| format!("no block {name} appeared"))
    }
}

/// A script's cluster and its history.
pub struct Scene<E: Told> {
    /// The test cluster.
    pub stage: Stage<E>,
    /// The names of the blocks seen so far.
    pub names: Names,
    /// Every message sent so far, with its sender. `forge` takes other members' signatures from these.
    pub sent: Vec<(usize, E::Message)>,
}
