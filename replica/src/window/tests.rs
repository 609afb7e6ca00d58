use super::*;
use crate::faults::{Mutant, PlantedFault};
use std::collections::VecDeque;
use witan_ledger::{Limits, Origin};
use witan_types::genesis::Parameters;
use witan_types::{Account, ChainId, Op, SecretKey, Signature, SignedTransaction, Transaction};

const SHARD: GroupId = GroupId(1);
const STEP: Duration = Duration::from_millis(100);
const HEAVY: Presence = Presence::New { pending_of_signer: FEW };
const LIGHT: Presence = Presence::New { pending_of_signer: 0 };

fn address(client: u8) -> IpAddr {
    [10, 0, 0, client].into()
}

/// Nodes that share one first-in, first-out queue, and see only their own part of it.
struct Shard {
    now: Tick,
    nodes: Vec<(Window, Backlog)>,
    queue: VecDeque<(usize, u8, Tick)>,
    tx: IdentifiedTransaction,
}

impl Shard {
    fn new(nodes: usize, value_bytes: usize, parameters: &Parameters) -> Shard {
        let ops = vec![Op::Put { key: "key".into(), value: vec![0; value_bytes] }];
        let (chain, signer) = (ChainId::default(), Account(SecretKey::from_seed([1; 32]).public()));
        let transaction = Transaction { chain, signer, salt: 0, expires_at_ms: 0, checks: vec![], ops };
        let tx = SignedTransaction { transaction, signature: Signature([0; 64]) }.into();
        let nodes =
            (0..nodes).map(|_| (Window::default(), Backlog::new(parameters, Limits::default(), nodes)));
        let mut shard = Shard { now: Tick::default(), nodes: nodes.collect(), queue: VecDeque::new(), tx };
        shard.step(0);
        shard
    }

    /// One node after five seconds of a flood from client 0, with a full window.
    fn flooded(mutant: Option<PlantedFault>) -> Shard {
        let mut shard = Shard::new(1, 100, &Parameters::default());
        shard.nodes[0].1.mutant = mutant.map(Mutant::new).unwrap_or_default();
        for _ in 0..50 {
            shard.step(600);
            shard.fill(0, 0);
        }
        shard
    }

    fn window(&mut self) -> &mut Window {
        &mut self.nodes[0].0
    }

    fn submit(&mut self, node: usize, client: u8, count: usize, presence: Presence) -> bool {
        let ((window, backlog), list) = (&mut self.nodes[node], vec![(SHARD, self.tx.clone()); count]);
        let (place, verdicts) = window.admit(self.now, address(client), &list, &vec![presence; count]);
        if verdicts[0] {
            backlog.pending.add(Origin::Client(address(client)), Load::of(&self.tx).scaled(count as u128, 1));
            self.queue.extend(vec![(node, client, self.now); count]);
            window.observe(self.now, SHARD, backlog.clone());
        }
        window.release(place, verdicts[0]);
        verdicts[0]
    }

    /// Submits batches until one is refused, and returns the number of admitted transactions.
    fn fill(&mut self, node: usize, client: u8) -> usize {
        (0..10_000).take_while(|_| self.submit(node, client, 10, HEAVY)).count() * 10
    }

    /// Advances the time, executes up to `count` transactions, and returns their waits.
    fn step(&mut self, count: usize) -> Vec<Duration> {
        self.now.0 += STEP;
        let (load, mut waits) = (Load::of(&self.tx), Vec::new());
        for (node, client, since) in self.queue.drain(..count.min(self.queue.len())) {
            let backlog = &mut self.nodes[node].1;
            backlog.pending.remove(Origin::Client(address(client)), load);
            backlog.drained = backlog.drained + load;
            waits.push(self.now.0 - since.0);
        }
        for (window, backlog) in &mut self.nodes {
            backlog.executed = backlog.executed + load.scaled(waits.len() as u128, 1);
            window.observe(self.now, SHARD, backlog.clone());
        }
        waits
    }
}

#[test]
fn an_idle_node_takes_a_burst_again_after_an_overload() {
    assert!(Shard::new(1, 1_000, &Parameters::default()).fill(0, 0) >= 20_000);
    let mut shard = Shard::flooded(None);
    assert!((8_000..10_000).contains(&shard.queue.len()), "{}", shard.queue.len());
    (0..20).for_each(|_| drop(shard.step(600)));
    assert!(shard.fill(0, 0) >= 20_000);
}

#[test]
fn a_burst_is_limited_to_what_slow_blocks_commit_in_time() {
    let parameters = Parameters { block_time_ms: 500, ..Parameters::default() };
    assert_eq!(Shard::new(1, 60_000, &parameters).fill(0, 0), 270, "30 blocks");
    let parameters = Parameters { block_time_ms: 10_000, base_timeout_ms: 40_000, ..parameters };
    let mut shard = Shard::new(1, 60_000, &parameters);
    assert_eq!(shard.fill(0, 0), 20, "a lifetime of 60 s has six blocks of eight");
    assert_eq!([shard.nodes[0].1.target, Backlog::old_after(&parameters)].map(|it| it.as_secs()), [30, 40]);
}

#[test]
fn flooded_nodes_keep_their_shard_busy_at_a_short_wait() {
    for (nodes, value_bytes, per_step) in [(1, 100, 600), (4, 100, 600), (7, 100, 1_200), (4, 60_000, 20)] {
        let (mut shard, mut waits) = (Shard::new(nodes, value_bytes, &Parameters::default()), Vec::new());
        for step in 0..600 {
            for request in 0..per_step {
                shard.submit(request % nodes, 0, 10, HEAVY);
            }
            assert!(shard.queue.len() < 30_000, "the nodes share one burst");
            let executed = shard.step(per_step);
            assert_eq!(executed.len(), per_step);
            waits.extend(executed.into_iter().filter(|_| step > 70));
        }
        waits.sort_unstable();
        assert!(waits[waits.len() / 2] <= 20 * STEP, "{nodes} nodes: {:?}", waits[waits.len() / 2]);
    }
}

#[test]
fn the_window_survives_a_view_change() {
    for mutant in [None, Some(PlantedFault::StallsShutWindow)] {
        let mut shard = Shard::flooded(mutant);
        for _ in 0..200 {
            shard.step(0);
            assert_eq!(shard.fill(0, 0), 0);
        }
        (0..5).for_each(|_| drop(shard.step(600)));
        assert_eq!(shard.fill(0, 0) > 0, mutant.is_none());
    }
}

#[test]
fn a_full_window_admits_light_sources_and_signers() {
    for mutant in [None, Some(PlantedFault::WindowStarvesLightClients)] {
        let mut shard = Shard::flooded(mutant);
        assert!(!shard.submit(0, 0, 1, HEAVY) && !shard.submit(0, 0, 100, LIGHT));
        assert_eq!(shard.submit(0, 0, 1, LIGHT), mutant.is_none());
        assert_eq!(shard.submit(0, 1, 100, HEAVY), mutant.is_none());
    }
}

#[test]
fn a_second_source_gets_half_of_the_window() {
    let mut shard = Shard::flooded(None);
    let mut admitted = [0, 0];
    for _ in 0..200 {
        shard.step(600);
        admitted = [admitted[0] + shard.fill(0, 0), admitted[1] + shard.fill(0, 1)];
    }
    assert!(admitted[1] * 3 > admitted[0] * 2 && admitted[0] * 3 > admitted[1] * 2, "{admitted:?}");
}

#[test]
fn only_accepted_transactions_use_up_the_reserve() {
    let mut shard = Shard::flooded(None);
    let (now, list) = (shard.now, [(SHARD, shard.tx.clone())]);
    for _ in 0..5_000 {
        let (place, verdicts) = shard.window().admit(now, address(0), &list, &[LIGHT]);
        assert_eq!(verdicts, [true]);
        shard.window().release(place, false);
    }
    let admitted = (0..5_000).filter(|_| shard.submit(0, 0, 1, LIGHT)).count();
    assert!((1_000..1_300).contains(&admitted), "{admitted}");
}

#[test]
fn a_full_shard_holds_up_neither_other_groups_nor_known_transactions() {
    let (mut shard, other) = (Shard::flooded(None), GroupId(2));
    let (now, full) = (shard.now, shard.nodes[0].1.clone());
    let list = [SHARD, SHARD, other, GroupId::ROOT].map(|group| (group, shard.tx.clone()));
    let window = shard.window();
    window.observe(now, GroupId::ROOT, Backlog { is_cut_off: true, ..full });
    window.observe(now, other, Backlog::new(&Parameters::default(), Limits::default(), 1));
    assert!(window.try_admit(now, address(0), &list).is_none());
    let (_, verdicts) = window.admit(now, address(0), &list, &[HEAVY, Presence::Known, HEAVY, HEAVY]);
    assert_eq!(verdicts, [false, true, true, true]);
    assert!(window.is_over_share(address(0), [SHARD].into_iter()));
    assert!(!window.is_over_share(address(0), [SHARD, other].into_iter()));
    assert!(!window.is_over_share(address(1), [SHARD].into_iter()));
}

#[test]
fn a_node_that_is_cut_off_admits_nothing_new() {
    let mut shard = Shard::new(1, 100, &Parameters::default());
    for is_cut_off in [true, false] {
        shard.nodes[0].1.is_cut_off = is_cut_off;
        shard.step(0);
        assert_eq!(shard.submit(0, 0, 1, LIGHT), !is_cut_off);
    }
}

#[test]
fn the_retry_hint_grows_has_jitter_and_falls_again() {
    let mut shard = Shard::flooded(None);
    let (now, batch) = (shard.now, Load { count: 100, bytes: 0 });
    let mut hint = |now, random| shard.window().on_refused(now, SHARD, batch, random).as_millis();
    let hints: Vec<_> = (0..100).map(|_| hint(now, 0)).collect();
    assert!(hints.is_sorted() && hints[0] < 120 && hints[99] == 1_000, "{hints:?}");
    assert_eq!(hint(now, u16::MAX), 500);
    assert_eq!(hint(Tick(now.0 + 30 * STEP), 0), hints[0]);
}

#[test]
fn a_refusal_by_a_mempool_of_parked_transactions_leaves_the_burst() {
    let mut shard = Shard::new(1, 100, &Parameters::default());
    let (now, load) = (shard.now, Load::of(&shard.tx));
    shard.window().on_refused(now, SHARD, load, 0);
    assert!(shard.fill(0, 0) >= 20_000);
}
