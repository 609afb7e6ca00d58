//! A node's view of its remote signer.

use borsh::{BorshDeserialize, BorshSerialize};
use witan_consensus::engine::Instance;
use witan_consensus::guard::Guard;
use witan_types::codec::bounded;
use witan_types::genesis::MAX_GROUP_IDS;
use witan_types::{Epoch, GroupId, PublicKey};

/// A signer's keys, and how far they have signed.
#[derive(Clone, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct SignerView {
    /// The validator key and, during a rotation, the next one.
    #[borsh(deserialize_with = "bounded::<{ SignerView::MAX_KEYS }, _, _>")]
    pub keys: Vec<PublicKey>,
    /// The latest epoch in which each of them has signed for each group.
    #[borsh(deserialize_with = "bounded::<{ SignerView::MAX_KEYS * MAX_GROUP_IDS }, _, _>")]
    pub epochs: Vec<(PublicKey, GroupId, Epoch)>,
}

impl SignerView {
    /// The most keys of one signer.
    pub const MAX_KEYS: usize = 2;

    /// Describes a signer with these keys and this guard.
    pub fn of(keys: Vec<PublicKey>, guard: &Guard) -> SignerView {
        SignerView { epochs: guard.epochs().filter(|(key, ..)| keys.contains(key)).collect(), keys }
    }

    /// The latest epoch of a group in which a key has signed, or 0.
    pub fn epoch(&self, key: &PublicKey, group: GroupId) -> Epoch {
        self.epochs.iter().find(|it| (&it.0, it.1) == (key, group)).map_or(Epoch(0), |it| it.2)
    }

    pub(crate) fn signs_for(&self, key: &PublicKey, instance: &Instance) -> bool {
        self.keys.contains(key) && self.epoch(key, instance.group) <= instance.epoch
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_view_of_a_signer_that_has_served_every_group_number_decodes() {
        let keys = vec![PublicKey([1; 32]), PublicKey([2; 32])];
        let epochs = keys.iter().flat_map(|key| (0..=255).map(|group| (*key, GroupId(group), Epoch(1))));
        let view = SignerView { epochs: epochs.collect(), keys };
        assert_eq!(SignerView::try_from_slice(&witan_types::codec::encode(&view)).unwrap(), view);
    }
}
