//! Measures contracts in block execution, on a store in memory: `make bench-contracts`.
//!
//! It reports the memory of the code cache, token transfers beside puts, and a full block of each kind of fuel.

#![expect(clippy::unwrap_used, reason = "a benchmark that meets the unexpected should stop right there")]

use std::sync::Arc;
use std::time::Duration;
use witan_ledger::contracts::{CodeCache, Program, TRANSACTION_FUEL};
use witan_ledger::{Executed, Ledger, MemoryStore};
use witan_types::action::CONTRACTS_PROTOCOL;
use witan_types::contract::{CallCause, MAX_CODE_BYTES, address};
use witan_types::genesis::{GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{
    Account, Action, Batch, Block, Change, ChangeKind, EngineKind, Envelope, Genesis, GroupId, Hash, Key,
    NodeId, Op, Payload, PublicKey, QuorumSignatures, Seal, Signature, SignedTransaction, Transaction,
    sha256,
};

const TOKEN: &[u8] = include_bytes!("../../contracts/examples/wasm/token.wasm");
const ROUNDS: usize = 9;
const SIGNER: Account = Account(PublicKey([7; 32]));

/// Each kind of work, with the items that it needs and the body of its loop.
const LOOPS: &[(&str, &str, &str)] = &[
    ("empty loop", "", ""),
    ("nested empty loops", "", "(loop) (loop (loop))"),
    ("arithmetic", "", "(local.set $x (i64.rotl (i64.mul (local.get $x) (i64.const 31)) (local.get $x)))"),
    ("division", "", "(local.set $x (i64.div_u (i64.const -1) (i64.or (local.get $x) (i64.const 3))))"),
    (
        "subnormal floats",
        "",
        "(f64.store (i32.const 8) (f64.div (f64.const 1e-310) (f64.add (f64.load (i32.const 8)) (f64.const 3))))",
    ),
    ("branches", "", "(block $a (block $b (br_table $a $b (local.get $i))) (if (local.get $i) (then)))"),
    ("calls", "(func $f)", "(call $f)"),
    (
        "indirect calls",
        "(func $f) (table 1 funcref) (elem (i32.const 0) $f)",
        "(call_indirect (local.get $i))",
    ),
    ("copies", "", "(memory.copy (i32.const 0) (i32.const 32769) (i32.const 32767))"),
    ("empty fills", "", "(memory.fill (i32.const 0) (i32.const 0) (local.get $i))"),
    ("host calls", "", "(drop (call $context (i32.const 0) (i32.const 0)))"),
    (
        "storage reads",
        "",
        "(call $next) (drop (call $get (i32.const 0) (i32.const 8) (i32.const 8) (i32.const 8)))",
    ),
];

struct Chain {
    genesis: Genesis,
    ledger: Ledger<MemoryStore>,
    salt: u64,
}

fn main() {
    measure_cache();
    let mut chain = Chain::start();
    measure_transfers(&mut chain);
    println!("\nA block with {TRANSACTION_FUEL} fuel of its own transactions:");
    for (name, items, body) in LOOPS {
        let contract =
            chain.deploy(guest(1, items, &format!("(loop $again {} (br $again))", body.repeat(8))), vec![]);
        chain.report(name, |_, _| call(contract, "run", vec![], 1_000_000));
    }
    let write = |bytes: u32| {
        format!("(call $next) (call $put (i32.const 0) (i32.const 8) (i32.const 0) (i32.const {bytes}))")
    };
    let globals = "(global i64 (i64.const 0x7fffffffffffffff))".repeat(512);
    for (name, code) in [
        (
            "small writes",
            guest(
                1,
                "",
                &format!("(drop (call $input (i32.const 0) (i32.const 8))) {}", write(0).repeat(100)),
            ),
        ),
        (
            "large writes",
            guest(1, "", &format!("(drop (call $input (i32.const 0) (i32.const 8))) {}", write(30_000))),
        ),
        ("memory pages", guest(64, "", "")),
        ("small instances", guest(1, "", "")),
        ("instances with many items", guest(1, &(globals + &"(data (i32.const 0) \"a\")".repeat(4_000)), "")),
    ] {
        let contract = chain.deploy(code, vec![]);
        let fuel = chain.fuel_of(call(contract, "run", vec![0; 8], 1_000_000));
        chain.report(name, |round, index| {
            call(contract, "run", ((round << 40) + (index << 20)).to_le_bytes().into(), fuel)
        });
    }
    measure_loading(&mut chain);
}

/// A module with a method `run`. `$next` increments the number at address 0.
fn guest(pages: u32, items: &str, body: &str) -> Vec<u8> {
    wat::parse_str(format!(
        r#"(module
        (import "witan1" "input" (func $input (param i32 i32) (result i32)))
        (import "witan1" "context" (func $context (param i32 i32) (result i32)))
        (import "witan1" "get" (func $get (param i32 i32 i32 i32) (result i32)))
        (import "witan1" "put" (func $put (param i32 i32 i32 i32)))
        (memory (export "memory") {pages}) {items}
        (func $next (i64.store (i32.const 0) (i64.add (i64.load (i32.const 0)) (i64.const 1))))
        (func (export "run") (local $i i32) (local $x i64) {body}))"#
    ))
    .unwrap()
}

/// A module with another hash, and at least `padding` more bytes.
fn variant(code: &[u8], number: u64, padding: usize) -> Vec<u8> {
    let size = padding + 9;
    let header = [0, size | 0x80, (size >> 7) | 0x80, size >> 14, 0].map(|byte| byte.to_le_bytes()[0]);
    [code, &header, &number.to_le_bytes(), &vec![0; padding]].concat()
}

fn call(contract: Account, method: &str, input: Vec<u8>, fuel: u64) -> Op {
    Op::Call { contract, method: method.into(), input, fuel, deposit: 0, withdraw: 0 }
}

fn measure_cache() {
    let resident_kb = || {
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
        line.trim_end_matches("kB").trim().parse::<u64>().unwrap()
    };
    let (cache, before) = (CodeCache::default(), resident_kb());
    for code in (0..1_000).map(|number| variant(TOKEN, number, 0)) {
        cache.load(sha256(&[&code]), || code).unwrap();
    }
    println!("1000 different tokens of {} bytes: {} kB more memory", TOKEN.len(), resident_kb() - before);
}

fn measure_transfers(chain: &mut Chain) {
    let token = chain.deploy(TOKEN.into(), u128::MAX.to_le_bytes().into());
    let account = |round: u64, index: u64| sha256(&[&(round << 32 | index).to_le_bytes()]).0;
    let transfer =
        |to: [u8; 32], fuel| call(token, "transfer", [&to[..], &1_u128.to_le_bytes()].concat(), fuel);
    let fuel = chain.fuel_of(transfer([1; 32], 1_000_000));
    println!("A token transfer uses {fuel} fuel.\n");
    chain.report("token transfers", |round, index| transfer(account(round, index), fuel));
    let put = |round, index| Op::Put {
        key: Key([&b"account/"[..], &account(round, index)].concat()),
        value: vec![7; 100],
    };
    chain.report("puts of 100 bytes", put);
}

/// Blocks that deploy modules, each as slow to compile as the limit allows for one kind of content.
fn measure_loading(chain: &mut Chain) {
    let function = |body: String| format!("(func (local i32) {body})");
    for (name, code) in [
        ("loading tokens", TOKEN.into()),
        ("loading functions", guest(1, &"(func)".repeat(4_000), "")),
        (
            "loading instructions",
            guest(
                1,
                &function("(local.set 0 (i32.clz (i32.clz (i32.clz (local.get 0)))))".repeat(15_000)),
                "",
            ),
        ),
        ("loading loops", guest(1, &function("(loop (br_if 0 (local.get 0)))".repeat(10_000)), "")),
        (
            "loading branch tables",
            guest(1, &function(format!("(block (br_table {} (local.get 0)))", "0 1 ".repeat(55_000))), ""),
        ),
        ("loading segments", guest(1, &"(data (i32.const 0) \"\")".repeat(4_096), "")),
    ] {
        let is_valid = |padding: &usize| Program::compile(&variant(&code, 0, *padding)).is_ok();
        let padding = (0..MAX_CODE_BYTES).step_by(1_000).find(is_valid).unwrap();
        let input = || if code == TOKEN { 1_u128.to_le_bytes().into() } else { vec![] };
        let first_salt = chain.salt << 32;
        chain.report(name, |round, index| {
            let (salt, fuel) = (first_salt + (round << 16) + index, if code == TOKEN { 50_000 } else { 0 });
            Op::Deploy { salt, code: variant(&code, salt, padding), admin: None, input: input(), fuel }
        });
    }
}

impl Chain {
    /// A shard at the protocol version with contracts.
    fn start() -> Chain {
        let genesis = genesis();
        let open = |group| {
            let (mut ledger, commit) =
                Ledger::open(MemoryStore::default(), &genesis, GroupId(group)).unwrap();
            ledger.store_mut().apply(&commit.unwrap());
            Chain { genesis: genesis.clone(), ledger, salt: 0 }
        };
        let (mut root, mut shard) = (open(0), open(1));
        let kind = ChangeKind::Action(Action::Upgrade { protocol: CONTRACTS_PROTOCOL });
        let mut ops =
            vec![Op::Approve { change: Change { version: root.ledger.parameters_version() + 1, kind } }];
        for _ in 0..3 {
            let outcome = root.execute(std::mem::take(&mut ops), vec![]).0.commit.outcome.clone();
            let seal = Seal { outcome, signatures: QuorumSignatures::default() };
            shard.execute(vec![], root.ledger.envelope(&seal, GroupId(1)).into_iter().collect());
        }
        shard
    }

    /// Executes a block with one transaction for each op, and returns the CPU time that it took.
    fn execute(&mut self, ops: Vec<Op>, envelopes: Vec<Envelope>) -> (Executed, Duration) {
        let mut header = self.ledger.tip().clone();
        (header.parent, header.height, header.time_ms) =
            (header.id(), header.height + 1, header.time_ms + 100);
        header.epoch = self.ledger.next_epoch().map_or(header.epoch, |terms| terms.epoch());
        let (chain, expires_at_ms) = (self.genesis.chain(), header.time_ms + 1_000);
        let sign = |op| {
            self.salt += 1;
            let transaction = Transaction {
                chain,
                signer: SIGNER,
                salt: self.salt,
                expires_at_ms,
                checks: vec![],
                ops: vec![op],
            };
            // Execution verifies no signatures.
            SignedTransaction { transaction, signature: Signature([0; 64]) }
        };
        let payload = Payload { batches: vec![Batch::of(ops.into_iter().map(sign))], envelopes };
        header.payload_root = payload.root();
        let (block, started) = (Arc::new(Block { header, payload }), cpu_time());
        let executed = self.ledger.execute(block);
        let time = cpu_time() - started;
        self.ledger.store_mut().apply(&executed.commit);
        self.ledger.flushed(executed.commit.outcome.height);
        (executed, time)
    }

    fn deploy(&mut self, code: Vec<u8>, input: Vec<u8>) -> Account {
        let salt = self.salt;
        self.fuel_of(Op::Deploy { salt, code, admin: None, input, fuel: 1_000_000 });
        address(&SIGNER, salt)
    }

    /// Runs a contract op that must succeed.
    fn fuel_of(&mut self, op: Op) -> u64 {
        let (executed, _) = self.execute(vec![op], vec![]);
        let outcome = &executed.commit.receipts.first().unwrap().outcome;
        let witan_ledger::TransactionOutcome::Applied { reads } = outcome else { panic!("{outcome:?}") };
        match &reads.first().and_then(|read| read.entry.as_ref()).unwrap().value {
            witan_ledger::Value::Bytes(result) => u64::from_le_bytes(*result.first_chunk().unwrap()),
            other => panic!("{other:?}"),
        }
    }

    /// Prints the median and the slowest of some blocks that are full of an op, or hold 2,000 of it.
    fn report(&mut self, name: &str, op: impl Fn(u64, u64) -> Op) {
        let (mut count, mut times) = (2_000, Vec::new());
        for round in 0..=ROUNDS as u64 {
            let bytes = op(round, 0).code().map_or(1, <[u8]>::len) as u64;
            let (executed, time) = self
                .execute((0..count.min(1_000_000 / bytes)).map(|index| op(round, index)).collect(), vec![]);
            let mut outcomes = executed.commit.receipts.iter().map(|receipt| &receipt.outcome);
            let is_looping =
                |cause| cause == CallCause::OutOfFuel && LOOPS.iter().any(|(it, ..)| *it == name);
            let unexpected = outcomes
                .find(|it| it.reason().is_some() && !it.failed_call().is_some_and(|it| is_looping(it.cause)));
            assert_eq!(unexpected, None, "{name}");
            // The first round finds how many fit.
            count = executed.commit.receipts.len() as u64;
            times.extend((round > 0).then_some(time));
        }
        times.sort_unstable();
        let [median, slowest] =
            [ROUNDS / 2, ROUNDS - 1].map(|rank| times.get(rank).unwrap().as_secs_f64() * 1e3);
        let each = median * 1e3 / count as f64;
        println!(
            "{name:<26} {count:>5} transactions: median {median:6.1} ms, slowest {slowest:6.1} ms, {each:7.1} µs each"
        );
    }
}

/// The time that this thread has run, which a busy machine does not inflate. Linux updates it when the thread yields.
fn cpu_time() -> Duration {
    std::thread::yield_now();
    let schedstat = std::fs::read_to_string("/proc/self/schedstat").unwrap();
    Duration::from_nanos(schedstat.split(' ').next().unwrap().parse().unwrap())
}

fn genesis() -> Genesis {
    let validator =
        GenesisValidator { name: "n0".into(), key: PublicKey([1; 32]), node: NodeId(Hash([1; 32])) };
    Genesis {
        name: "contract_speed".into(),
        time_ms: 0,
        devnet: false,
        permissioned: false,
        validators: vec![validator],
        followers: Vec::new(),
        operators: Operators { accounts: vec![SIGNER], threshold: 1 },
        groups: [0, 1].map(|id| GenesisGroup::of_all(GroupId(id), EngineKind::HotStuff)).into(),
        balances: Vec::new(),
        parameters: Parameters::default(),
    }
}
