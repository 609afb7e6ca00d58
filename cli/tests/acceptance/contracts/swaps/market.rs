//! Two tokens and a swap, each in a shard of its own, and the two accounts that trade on them.
//!
//! Account N creates token N. Every swap exchanges token 0 for token 1 at the same price, so any state that has a part of a
//! swap shows another price.

use crate::contracts::{SUPPLY, account, balance, call, decide, deploy_token, deployment, send, transfer};
use crate::harness::network::Testnet;
use crate::harness::wait::{POLL, at_least, until};
use crate::rpc::subscriptions::is_away;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use witan_rpc::server::ScanRange;
use witan_rpc::{CallView, Order, ScanItem, TxStatusView, ValueView, WriteError, Writer};
use witan_types::codec::encode;
use witan_types::contract::data_key;
use witan_types::{Account, Op, TxId};

pub(super) const SWAP: &[u8] = include_bytes!("../../../../../contracts/examples/wasm/swap.wasm");
/// The amount of each token in a swap.
const AMOUNTS: [u128; 2] = [10, 25];
/// The swap's error code for a missing payment.
const NOT_PAID: u32 = 5;

pub(super) struct Market {
    pub(super) tokens: [Account; 2],
    pub(super) swap: Account,
    traders: [Account; 2],
    writers: [Writer; 2],
    /// The receipts of the swaps.
    swaps: RefCell<Vec<TxStatusView>>,
    audits: Cell<usize>,
    is_stopping: Cell<bool>,
    is_closed: Cell<bool>,
}

impl Market {
    pub(super) async fn open(testnet: &Testnet) -> Market {
        let tokens = [deploy_token(testnet, 0, 1).await, deploy_token(testnet, 1, 2).await];
        let (deploy, swap) = deployment(testnet, 0, 3, SWAP, b"").await;
        send(testnet, 0, vec![deploy]).await.unwrap();
        let connect = async |trader: usize| {
            let nodes = testnet.names().iter().map(|node| testnet.client(node)).collect();
            let writer = Writer::connect(nodes, testnet.secret(trader)).await.unwrap();
            decide(&writer, vec![call(tokens[trader], "approve", encode(&(swap, SUPPLY)))]).await.unwrap();
            writer
        };
        Market {
            tokens,
            swap,
            traders: [0, 1].map(|trader| account(testnet, trader)),
            writers: [connect(0).await, connect(1).await],
            swaps: RefCell::default(),
            audits: Cell::default(),
            is_stopping: Cell::default(),
            is_closed: Cell::default(),
        }
    }

    /// Offers the maker's token, and returns the ops with which the other account takes it.
    async fn offer(&self, maker: usize, id: u64) -> Vec<Op> {
        let [(give, given), (want, wanted)] = [maker, 1 - maker].map(|it| (self.tokens[it], AMOUNTS[it]));
        let offer = call(self.swap, "offer", encode(&(id, give, given, want, wanted)));
        decide(&self.writers[maker], vec![offer]).await.unwrap();
        let maker = self.traders[maker];
        vec![
            call(give, "transfer_from", encode(&(maker, given))),
            call(self.swap, "settle", encode(&(give, maker, given, id))),
            transfer(want, maker, wanted),
        ]
    }

    /// Both tokens' shards accept their part, so the later audits show that they have undone it.
    pub(super) async fn refuses_an_underpayment(&self) {
        let mut ops = self.offer(0, u64::MAX).await;
        ops[2] = transfer(self.tokens[1], self.traders[0], AMOUNTS[1] - 1);
        let result = decide(&self.writers[1], ops).await;
        let Err(WriteError::NotApplied(status)) = result else { panic!("{result:?}") };
        let failure = status.result.unwrap().failed_call.unwrap();
        assert_eq!((failure.op, failure.cause.as_str(), failure.code), (1, "REJECTED", Some(NOT_PAID)));
    }

    /// Makes and takes orders until the market stops.
    pub(super) async fn trade(&self, maker: usize) {
        for id in (0..).take_while(|_| !self.is_stopping.get()) {
            let ops = self.offer(maker, id).await;
            let receipt = decide(&self.writers[1 - maker], ops).await.unwrap();
            self.swaps.borrow_mut().push(receipt);
            tokio::time::sleep(4 * POLL).await;
        }
    }

    /// Scans at each node in turn until the market stops.
    pub(super) async fn audit(&self, testnet: &Testnet) {
        for node in testnet.names().iter().cycle().take_while(|_| !self.is_stopping.get()) {
            let acknowledged = self.swaps.borrow().len();
            match testnet.client(node).scan_consistently((&data(), Order::Asc), 100, None).await {
                Ok(page) => {
                    assert!(self.swaps_in(&page.items) >= acknowledged, "{node} lacks an acknowledged swap");
                    self.audits.set(self.audits.get() + 1);
                }
                Err(error) => assert!(is_away(&error), "{node}: {error:?}"),
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Checks that a scan conserves both tokens and has only whole swaps, and returns their number.
    fn swaps_in(&self, items: &[ScanItem]) -> usize {
        let balances = self.tokens.map(|token| {
            let prefix = data_key(&token, b"b").0;
            let entry = |item: &ScanItem| {
                let Some(ValueView::Bytes(value)) = &item.value else { panic!("{item:?}") };
                let owner = item.key.strip_prefix(prefix.as_slice())?.to_vec();
                Some((owner, u128::from_le_bytes(value.bytes().try_into().unwrap())))
            };
            items.iter().filter_map(entry).collect::<BTreeMap<_, _>>()
        });
        let bought = [0, 1].map(|token: usize| {
            assert_eq!(balances[token].values().sum::<u128>(), SUPPLY, "token {token}: {balances:?}");
            balances[token].get(self.traders[1 - token].0.0.as_slice()).copied().unwrap_or(0)
        });
        let swaps = bought[0] / AMOUNTS[0];
        assert_eq!(bought, AMOUNTS.map(|amount| swaps * amount), "a part of a swap: {balances:?}");
        swaps.try_into().unwrap()
    }

    /// Waits for more swaps and audits.
    pub(super) async fn progress(&self) {
        let (swaps, audits) = (self.swaps.borrow().len(), self.audits.get());
        until("swaps commit and scans succeed", async || {
            at_least(self.swaps.borrow().len(), swaps + 4).and(at_least(self.audits.get(), audits + 4))
        })
        .await;
    }

    pub(super) fn stop(&self) {
        self.is_stopping.set(true);
    }

    /// Notes that every swap has its receipt.
    pub(super) fn close(&self) {
        println!("    {} swaps, {} consistent scans", self.swaps.borrow().len(), self.audits.get());
        self.is_closed.set(true);
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed.get()
    }

    pub(super) fn last_swap(&self) -> TxStatusView {
        self.swaps.borrow().last().unwrap().clone()
    }

    /// The transaction and the contents of each event of token 0, in the order of their sequence numbers.
    pub(super) fn expected_events(&self) -> Vec<(TxId, Vec<u8>)> {
        let swaps = self.swaps.borrow();
        let event = |swap: &TxStatusView| {
            let calls = &swap.result.as_ref().unwrap().calls;
            let CallView { first_event, events, .. } =
                calls.iter().find(|it| it.contract == self.tokens[0]).unwrap();
            (*first_event, (swap.tx_id, events[0].to_vec()))
        };
        let events: BTreeMap<u64, _> = swaps.iter().map(event).collect();
        assert!(events.keys().copied().eq(0..swaps.len() as u64), "{:?}", events.keys());
        events.into_values().collect()
    }

    pub(super) async fn has_exactly_the_acknowledged_swaps(&self, testnet: &Testnet, node: &str) {
        let swaps = self.swaps.borrow().len();
        let page = until(&format!("{node} serves a consistent scan"), async || {
            Ok(testnet.client(node).scan_consistently((&data(), Order::Asc), 100, None).await?)
        })
        .await;
        assert_eq!(self.swaps_in(&page.items), swaps, "{node}");
        assert_eq!(balance(testnet, node, self.tokens[0], self.traders[1]).await, swaps as u128 * AMOUNTS[0]);
    }
}

/// The storage of all contracts.
fn data() -> ScanRange {
    ScanRange::prefix(b"@/data/".to_vec())
}
