//! How classes, sources and signers share blocks and the mempool, and how retries back off.

use crate::cost::{Budget, Cost, EntrySizes};
use crate::fixtures::{genesis, get, ledger_holding, put, signed, transaction};
use crate::ledger::Ledger;
use crate::memory_store::MemoryStore;
use crate::mempool::{Limits, Mempool, Origin, Parked, Refusal, Wanted};
use witan_types::{Account, Check, IdentifiedTransaction, Key, Op, PublicKey, TxId};

const LARGE: usize = 63 * 1024;
const HONEST: u64 = 1_000_000;

fn client(last: u8) -> Origin {
    Origin::Client([10, 0, 0, last].into())
}

fn of(signer: u64, salt: u64, checks: Vec<Check>, ops: Vec<Op>) -> IdentifiedTransaction {
    let mut transaction = transaction(salt, checks, ops);
    transaction.signer = Account(PublicKey([9; 32]));
    transaction.signer.0.0[..8].copy_from_slice(&signer.to_be_bytes());
    signed(transaction).into()
}

fn cheap(signer: u64, salt: u64) -> IdentifiedTransaction {
    of(signer, salt, vec![], vec![put("key", "value")])
}

fn expensive(signer: u64, salt: u64) -> IdentifiedTransaction {
    of(signer, salt, vec![], vec![get("large"); 4])
}

struct Leader {
    ledger: Ledger<MemoryStore>,
    sizes: EntrySizes,
    mempool: Mempool,
}

impl Leader {
    fn new(limits: Limits) -> Leader {
        let ledger = ledger_holding(&genesis(), &[("large", LARGE)]);
        Leader { ledger, sizes: EntrySizes::default(), mempool: Mempool::new(limits) }
    }

    fn admit(&mut self, origin: Origin, known: IdentifiedTransaction) -> Result<(), Refusal> {
        let cost = self.sizes.measure(&self.ledger, &known).unwrap();
        self.mempool.admit(known, origin, cost)
    }

    /// Admits transactions until one is refused, and returns how many were not.
    fn flood(&mut self, origin: Origin, list: impl Iterator<Item = IdentifiedTransaction>) -> usize {
        list.take_while(|known| self.admit(origin, known.clone()).is_ok()).count()
    }

    fn select(&mut self) -> Vec<IdentifiedTransaction> {
        let wanted = Wanted { exclude: &|_| false, expensive: true };
        self.mempool.select(&mut Budget::new(&self.ledger, &mut self.sizes), &wanted)
    }

    /// Selects a block, all of which executes.
    fn block(&mut self) -> Vec<IdentifiedTransaction> {
        let taken = self.select();
        taken.iter().for_each(|known| assert!(self.mempool.remove(&known.id())));
        taken
    }
}

#[test]
fn what_fits_one_block_goes_in_the_order_of_arrival() {
    let mut leader = Leader::new(Limits::default());
    let list = [expensive(1, 0), cheap(2, 1), cheap(2, 2), cheap(3, 3), cheap(1, 4)];
    leader.flood(client(1), list.iter().cloned());
    assert_eq!(leader.block(), list);
}

#[test]
fn a_flood_delays_nobody_who_differs_in_cost_or_signer_or_source() {
    type Make = fn(u64) -> IdentifiedTransaction;
    let cases: [(Make, Origin, IdentifiedTransaction); 5] = [
        (|salt| expensive(salt, salt), client(1), cheap(HONEST, 0)),
        (|salt| cheap(1, salt), client(1), cheap(HONEST, 0)),
        (|salt| cheap(salt, salt), client(2), cheap(HONEST, 0)),
        (|salt| expensive(1, salt), client(1), expensive(HONEST, 0)),
        (|salt| cheap(salt, salt), client(1), expensive(HONEST, 0)),
    ];
    for (case, (make, origin, own)) in cases.into_iter().enumerate() {
        let mut leader = Leader::new(Limits::default());
        assert_eq!(leader.flood(client(1), (0..10_000).map(make)), 10_000);
        leader.admit(origin, own.clone()).unwrap();
        assert!(leader.block().contains(&own), "case {case}");
    }
}

#[test]
fn signers_and_sources_take_turns_where_a_block_cannot_serve_them_all() {
    for origin in [|_| client(1), client] {
        let mut leader = Leader::new(Limits::default());
        for signer in 0..12_u8 {
            leader.flood(origin(signer), (0..10).map(|salt| expensive(signer.into(), salt)));
        }
        let blocks = [leader.block(), leader.block(), leader.block()].concat();
        assert_eq!(blocks, (0..12).map(|signer| expensive(signer, 0)).collect::<Vec<_>>());
    }
}

#[test]
fn no_transaction_overtakes_an_earlier_one_of_its_signer() {
    let mut leader = Leader::new(Limits::default());
    let list: Vec<_> =
        (0..90).map(|salt| [cheap, expensive][usize::from(salt % 3 == 0)](salt % 2, salt)).collect();
    for known in &list {
        leader.admit(client(u8::from(known.transaction.salt % 5 == 0)), known.clone()).unwrap();
    }
    let blocks: Vec<_> = (0..10).flat_map(|_| leader.block()).collect();
    for signer in 0..2 {
        let salts = blocks.iter().map(|known| known.transaction.salt).filter(|salt| salt % 2 == signer);
        assert_eq!(salts.collect::<Vec<_>>(), (signer..90).step_by(2).collect::<Vec<_>>());
    }
}

#[test]
fn a_transaction_that_may_exhaust_the_loaded_bytes_goes_last_and_alone() {
    let keys: Vec<String> = (0..256).map(|number| number.to_string()).collect();
    let values: Vec<(&str, usize)> = keys.iter().map(|key| (key.as_str(), LARGE)).collect();
    let mut leader = Leader { ledger: ledger_holding(&genesis(), &values), ..Leader::new(Limits::default()) };
    let keys: Vec<Key> = keys.iter().map(|key| Key::from(key.as_str())).collect();
    let loads = |signer| {
        let checks = keys[..128].iter().map(|key| Check::Exists { key: key.clone() });
        of(
            signer,
            0,
            checks.collect(),
            keys[128..].iter().map(|key| Op::Add { key: key.clone(), delta: 1 }).collect(),
        )
    };
    leader.flood(client(1), [loads(1), loads(2), cheap(HONEST, 0)].into_iter());
    assert_eq!([leader.block(), leader.block()], [vec![cheap(HONEST, 0), loads(1)], vec![loads(2)]]);
}

#[test]
fn a_flood_leaves_room_in_the_mempool_for_those_who_hold_little() {
    let limits = Limits { max_transactions: 800, ..Limits::default() };
    let mut leader = Leader::new(limits);
    assert_eq!(leader.flood(client(1), (0..).map(|salt| expensive(1, salt))), 700);
    assert_eq!(leader.flood(client(1), (2..).map(|signer| expensive(signer, 0))), 50);
    assert_eq!(leader.admit(client(1), cheap(HONEST, 0)), Ok(()), "another class");
    assert_eq!(leader.admit(client(2), expensive(HONEST, 1)), Ok(()), "another source");
    for last in 3..=u8::MAX {
        leader.flood(client(last), (0..).map(|salt| cheap(last.into(), salt)));
    }
    assert_eq!(leader.mempool.len(), limits.max_transactions);

    let mut leader = Leader::new(Limits { max_bytes: 4 << 20, ..Limits::default() });
    leader.flood(client(1), (0..).map(|signer| of(signer, 0, vec![], vec![put("key", &"v".repeat(4_000))])));
    assert_eq!(leader.flood(client(1), (0..50).map(|salt| cheap(HONEST, salt))), 50);
}

#[test]
fn retries_after_full_blocks_back_off_and_keep_their_signers_order() {
    let mut leader = Leader::new(Limits::default());
    let (first, other) = (cheap(1, 0), cheap(2, 0));
    leader.flood(client(1), [first.clone(), cheap(1, 1), other.clone()].into_iter());
    let deferred = [(first.id(), Cost::minimum(&first))];
    leader.mempool.back_off(&deferred, 0);
    assert_eq!(
        (leader.select().len(), leader.mempool.backoff_until_ms()),
        (3, None),
        "the first is immediate"
    );
    let mut now_ms = 0;
    for (salt, wait_ms) in (2..).zip([25, 50, 100, 200, 400, 800, 800]) {
        leader.mempool.back_off(&deferred, now_ms);
        leader.admit(client(1), cheap(1, salt)).unwrap();
        now_ms += wait_ms;
        assert_eq!(
            (leader.mempool.backoff_until_ms(), leader.mempool.end_backoffs(now_ms - 1)),
            (Some(now_ms), 0)
        );
        assert_eq!((leader.select(), leader.mempool.unparked()), (vec![other.clone()], 1));
        leader.mempool.end_backoffs(now_ms);
        assert_eq!((leader.select()[0].id(), leader.mempool.unparked()), (first.id(), leader.mempool.len()));
    }
    assert_eq!(leader.mempool.cost(&first.id()), Some(Cost::minimum(&first)), "a put's cost is exact");
}

#[test]
fn reads_that_are_deferred_again_and_again_are_taken_for_the_largest() {
    let mut leader = Leader::new(Limits::default());
    let list: Vec<_> = (0..100).map(|signer| of(signer, 0, vec![], vec![get("absent")])).collect();
    leader.flood(client(1), list.iter().cloned());
    let measured = |known: &IdentifiedTransaction| (known.id(), leader.mempool.cost(&known.id()).unwrap());
    let deferred: Vec<(TxId, Cost)> = list.iter().map(measured).collect();
    for second in 0..9 {
        leader.mempool.back_off(&deferred, second * 1_000);
        leader.mempool.end_backoffs(second * 1_000 + 999);
    }
    assert_eq!(leader.select().len(), 3);
}

#[test]
fn signers_and_kinds_take_turns_at_a_full_table() {
    let mut leader = Leader::new(Limits::default());
    let reads = (0..50).map(|signer| of(signer, 0, vec![], vec![get("absent")]));
    let flood: Vec<_> = reads.chain((0..50).map(|salt| cheap(99, salt))).collect();
    let own = cheap(HONEST, 0);
    for (height, known) in (1..).zip(flood.iter().chain([&own])) {
        leader.admit(client(1), known.clone()).unwrap();
        leader.mempool.park(&known.id(), Parked::Room, height);
    }
    assert_eq!(leader.mempool.unpark_fairly(&Parked::Room, 4), 4);
    assert!(leader.select().contains(&own));
}
