//! Selection of the groups that a node hosts.

use super::*;
use witan_replica::host::Host;
use witan_types::genesis::{GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{EngineKind, Hash};

pub(crate) fn key(place: u8) -> SecretKey {
    SecretKey::from_seed([place; 32])
}

/// Three validators: n0 and n1 in group 1, n1 and n2 in group 2.
pub(crate) fn genesis() -> Genesis {
    let validator = |place: u8| GenesisValidator {
        name: format!("n{place}"),
        key: key(place).public(),
        node: NodeId(Hash([place; 32])),
    };
    let group = |id, members| GenesisGroup { id: GroupId(id), engine: EngineKind::HotStuff, members };
    Genesis {
        name: "hosted".into(),
        time_ms: 1,
        devnet: true,
        permissioned: false,
        validators: (0..3).map(validator).collect(),
        followers: Vec::new(),
        operators: Operators::default(),
        groups: vec![group(0, None), group(1, Some(vec![0, 1])), group(2, Some(vec![1, 2]))],
        balances: Vec::new(),
        parameters: Parameters::default(),
    }
}

pub(crate) fn directory() -> std::sync::Arc<Directory> {
    Directory::first(&genesis()).into()
}

/// A follower's host with a replica of the root group, as a source of verdicts.
pub(crate) struct RootHost {
    pub(crate) host: Host<()>,
    pub(crate) storage: Storage,
    pub(crate) now: Now,
    folder: tempfile::TempDir,
}

impl RootHost {
    const NODE: NodeId = NodeId(Hash([9; 32]));

    pub(crate) fn new() -> RootHost {
        let (folder, now) = (tempfile::tempdir().unwrap(), crate::runtime::shared::Shared::new().now());
        let storage = Storage::open(&folder.path().join("ledgers"), Default::default()).unwrap();
        let mut this = RootHost { host: Host::new(Self::NODE, directory(), 0), storage, now, folder };
        this.open();
        this
    }

    pub(crate) fn open(&mut self) {
        let opening = Opening {
            genesis: &genesis(),
            directory: directory(),
            home: self.folder.path(),
            storage: &self.storage,
            config: &Config::default(),
            node: Self::NODE,
            keys: &[],
            now: self.now,
        };
        let root = opening.open(GroupId::ROOT).unwrap();
        self.host.add_group(self.now, GroupId::ROOT, root.group, root.effects);
    }
}

/// Returns the hosted groups other than the root group, which every node hosts.
fn hosts(validator: Option<u8>, follow: &Follow) -> Vec<u32> {
    let node = validator.map(|place| NodeId(Hash([place; 32])));
    let mut hosted = hosted(&directory(), node, follow).unwrap().into_iter();
    assert_eq!(hosted.next(), Some(GroupId::ROOT));
    hosted.map(|group| group.0).collect()
}

#[test]
fn a_validator_hosts_the_groups_that_it_is_a_member_of() {
    assert_eq!(hosts(Some(0), &Follow::Auto), [1]);
    assert_eq!(hosts(Some(1), &Follow::Auto), [1, 2]);
    assert_eq!(hosts(Some(2), &Follow::Auto), [2]);
}

#[test]
fn a_follower_hosts_all_groups_unless_configured_otherwise() {
    for stranger in [None, Some(9)] {
        assert_eq!(hosts(stranger, &Follow::Auto), [1, 2]);
        assert_eq!(hosts(stranger, &Follow::All), [1, 2]);
        assert_eq!(hosts(stranger, &Follow::Listed(vec![2])), [2]);
        assert_eq!(hosts(stranger, &Follow::Listed(vec![])), [] as [u32; 0]);
    }
}

#[test]
fn a_validator_follows_other_groups_if_configured() {
    assert_eq!(hosts(Some(0), &Follow::All), [1, 2]);
    assert_eq!(hosts(Some(0), &Follow::Listed(vec![2])), [1, 2]);
    assert_eq!(hosts(Some(1), &Follow::Listed(vec![])), [1, 2], "its own it always hosts");
}

#[test]
fn unknown_groups_and_the_root_group_are_rejected() {
    for unknown in [0, 3] {
        let refused = hosted(&directory(), None, &Follow::Listed(vec![1, unknown])).unwrap_err();
        assert!(refused.to_string().contains(&format!("group {unknown}")), "{refused}");
        assert!(refused.to_string().contains("1, 2"), "{refused}");
    }
}
