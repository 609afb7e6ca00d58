//! Exports across a recovery.

#[path = "../../../node/src/maintenance/fixture.rs"]
#[allow(dead_code, reason = "shared with the node's tests")]
mod fixture;

use super::*;
use fixture::{Chains as Network, ROOT, SHARD};
use tempfile::TempDir;
use witan_node::home::Home;
use witan_node::maintenance::{create_snapshot, write_blocks};
use witan_types::{Action, EngineKind, ValidatorIndex};

struct Node {
    home: TempDir,
    is_pruned: bool,
}

impl Source for Node {
    fn id(&self) -> String {
        "node".into()
    }

    fn snapshot(&mut self, out: &Path) -> Result<(), String> {
        create_snapshot(&Home::new(self.home.path()), out, &|_| ()).map(drop).map_err(|it| it.to_string())
    }

    fn blocks(
        &mut self,
        group: GroupId,
        heights: RangeInclusive<Height>,
        out: &Path,
    ) -> Result<Option<Height>, String> {
        if self.is_pruned {
            return Err("pruned".into());
        }
        Ok(write_blocks(&Home::new(self.home.path()), group, heights, out).unwrap().last)
    }
}

fn with_values(values: &[&str]) -> Network {
    let mut network = Network::new(1, 6);
    values.iter().for_each(|value| network.put(value));
    network
}

#[test]
fn an_export_resumes_only_with_a_state_that_the_source_confirms() {
    let first = with_values(&["a"]);
    let (genesis, mut before) = (&first.genesis, Node { home: first.home(), is_pruned: false });
    for (values, is_pruned, resumes) in [
        (&["a", "b"][..], false, true),
        (&["a", "b"], true, false),
        (&["other", "b"], false, false),
        (&[], false, false),
    ] {
        let (out, later) = (tempfile::tempdir().unwrap(), with_values(values));
        // A file in place of the tables' folder ends the run after its snapshot.
        let obstacle = out.path().join(crate::STAGING).join("state");
        export(out.path(), genesis, &mut before, None, &|_| std::fs::write(&obstacle, "").unwrap())
            .unwrap_err();
        std::fs::remove_file(obstacle).unwrap();

        let mut source = Node { home: later.home(), is_pruned };
        let manifest = export(out.path(), genesis, &mut source, None, &|_| ()).unwrap();
        let expected = if resumes { &first } else { &later };
        assert_eq!(manifest.groups[1].block_id, expected.tip(SHARD).id().to_string(), "{values:?}");
    }
}

#[test]
fn a_folder_with_blocks_of_a_lost_shard_is_refused_and_kept() {
    let (mut lost, mut recovered, group) = (with_values(&[]), with_values(&[]), GroupId(2));
    lost.approve(Action::AddShard { group, engine: EngineKind::HotStuff, places: vec![ValidatorIndex(0)] });
    lost.block(group);
    recovered.recover_root(66);
    assert_eq!(recovered.tip(ROOT).height, lost.tip(ROOT).height);
    let out = tempfile::tempdir().unwrap();
    let run = |network: &Network| {
        let mut source = Node { home: network.home(), is_pruned: false };
        export(out.path(), &network.genesis, &mut source, Some(1..=1), &|_| ())
    };
    run(&lost).unwrap();
    let refusal = run(&recovered).unwrap_err().to_string();
    assert!(refusal.contains("a later state of group 2"), "{refusal}");
    assert_eq!(Manifest::read(out.path()).unwrap().groups.len(), 3);
}
