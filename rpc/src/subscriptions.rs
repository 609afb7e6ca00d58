//! The table of all subscriptions, which are served over WebSocket alone.

pub(crate) mod progress;

use crate::encoding::Encoding;
use crate::example;
use crate::method::{Method as _, request};
use crate::parameter::{IdText, Since, TransactionDetail};
use crate::subscription::{Subscription, SubscriptionDescription};
use crate::view;
use schemars::SchemaGenerator;
use witan_types::{Account, GroupId, TxId};

/// Subscriptions of all connections of a node together.
pub const MAX_SUBSCRIPTIONS_OF_NODE: usize = 1024;

/// What starting one costs, in plain calls.
const COST: u32 = 1;

macro_rules! subscriptions {
    ($(
        $(#[doc = $summary:literal])+
        $name:literal $unsubscribe:literal $request:ident {
            $( $(#[doc = $about:literal])+ $field:ident $wire:literal: $kind:ty, )*
        } -> $news:ty, [$($type:literal),+], $news_about:literal, $example:tt;
    )*) => {
        $(
            request! {
                $(#[doc = $summary])+
                $name $request { $( $(#[doc = $about])+ $field $wire: $kind, )* }
                -> String, "The subscription's id, which each of its notifications carries.", $example, COST
            }

            impl Subscription for $request {
                const UNSUBSCRIBE: &'static str = $unsubscribe;
                type News = $news;

                fn describe_news(generator: &mut SchemaGenerator) -> SubscriptionDescription {
                    SubscriptionDescription {
                        method: Self::describe(generator),
                        unsubscribe: $unsubscribe,
                        news: $news_about,
                        news_schema: generator.subschema_for::<view::Notification<$news>>().to_value(),
                        types: &[$($type),+],
                    }
                }
            }
        )*

        /// Every subscription, in the order of the table.
        pub fn describe_all(generator: &mut SchemaGenerator) -> Vec<SubscriptionDescription> {
            let mut all = vec![$(<$request as Subscription>::describe_news(generator)),*];
            all.iter_mut().for_each(|subscription| progress::describe(subscription, generator));
            all
        }

        /// The names of every subscription, of its start and its end, in the order of the table.
        pub const NAMES: &[(&str, &str)] = &[$(($name, $unsubscribe)),*];

        /// Does something with every subscription of the table.
        macro_rules! for_every_subscription {
            ($do:ident) => { $( $do!($request); )* };
        }
        pub(crate) use for_every_subscription;
    };
}

subscriptions! {
    /// Streams the blocks of one group, or of all hosted groups: each block once, in chain order.
    "chain_subscribeBlocks" "chain_unsubscribeBlocks" SubscribeBlocks {
        /// One group. Default: all hosted groups.
        group "group": Option<GroupId>,
        /// The first block to send: a height together with group, or a list of {group, height}. Default: the next
        /// block.
        since "from": Option<Since>,
        /// The level of transaction detail. Default: none.
        txs "txs": Option<TransactionDetail>,
        /// The encoding of keys and values in full transactions. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::BlockNews, ["block", "progress"], "seq, type, the result of chain_getBlock, and next: the position after the block.",
        {"group": 1};

    /// Streams the status of one transaction until it finishes, or the transactions that an account signs or is paid
    /// by.
    "tx_subscribe" "tx_unsubscribe" SubscribeTransactions {
        /// The transaction. An alternative to account.
        tx_id "txId": Option<IdText<TxId>>,
        /// The account. An alternative to txId.
        account "account": Option<IdText<Account>>,
        /// With account: one group. Default: all groups of the network, which the node must then host.
        group "group": Option<GroupId>,
        /// With account: the first block to send, as for chain_subscribeBlocks.
        since "from": Option<Since>,
        /// The encoding of keys and values in the transaction's reads. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::TransactionNews, ["status", "tx", "progress"], "seq and type. With txId: the result of tx_get, on each change until the transaction is final, sealed and applied. With account: txId, status, reason, signer, group, height, blockId and next, once per transaction, at the block that decided it.",
        {"txId": example::tx_id().to_string()};

    /// Streams changes to the keys with a prefix: one per key and block, with the value after that block.
    "state_subscribe" "state_unsubscribe" SubscribeChanges {
        /// The key prefix. An empty prefix (0x in hex) selects every key.
        prefix "prefix": String,
        /// One group. Default: all groups of the network, which the node must then host.
        group "group": Option<GroupId>,
        /// The first block to send, as for chain_subscribeBlocks.
        since "from": Option<Since>,
        /// The encoding of the prefix, keys and values. Default: hex.
        encoding "encoding": Option<Encoding>,
        /// Whether to include what each key held before the block.
        previous "previous": Option<bool>,
    } -> view::StateNews, ["change", "progress"], "seq, type, key, value (null if deleted), valueType, version, group, height, blockId and next; expiresAtMs, expired and previous where they apply.",
        {"prefix": "greet", "encoding": "utf8"};

    /// Streams changes of the consensus status. The status is sampled periodically, so short-lived states may be
    /// missed.
    "consensus_subscribe" "consensus_unsubscribe" SubscribeConsensus {
        /// One group. Default: all hosted groups.
        group "group": Option<GroupId>,
    } -> view::ConsensusNews, ["view", "leader", "decided", "sealed", "timeout"], "seq, type (the kind of change), and the result of consensus_status.",
        {"group": 1};

    /// Streams a contract's events, each from the block that decided its transaction. Those that different shards decided
    /// can arrive out of order; sequence orders them.
    "contract_subscribeEvents" "contract_unsubscribeEvents" SubscribeEvents {
        /// The contract, witan1...
        contract "contract": IdText<Account>,
        /// One group. Default: all groups of the network, which the node must then host.
        group "group": Option<GroupId>,
        /// The first block to send, as for chain_subscribeBlocks.
        since "from": Option<Since>,
        /// The encoding of the events' data. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::EventNews, ["event", "progress"], "seq, type, contract, sequence, data, txId, signer, group, height, blockId and next.",
        {"contract": example::contract().to_string()};
}

request! {
    /// `state_subscribe` with the parameters of the first release. [`SubscribeChanges`] has all of them.
    "state_subscribe" SubscribeState {
        /// The key prefix. An empty prefix (0x in hex) selects every key.
        prefix "prefix": String,
        /// One group. Default: all groups of the network, which the node must then host.
        group "group": Option<GroupId>,
        /// The first block to send, as for chain_subscribeBlocks.
        since "from": Option<Since>,
        /// The encoding of the prefix, keys and values. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> String, "The subscription's id.", {"prefix": "0x"}, COST
}

impl Subscription for SubscribeState {
    const UNSUBSCRIBE: &'static str = SubscribeChanges::UNSUBSCRIBE;
    type News = view::StateNews;

    fn describe_news(generator: &mut SchemaGenerator) -> SubscriptionDescription {
        SubscriptionDescription {
            method: Self::describe(generator),
            ..SubscribeChanges::describe_news(generator)
        }
    }
}
