//! A native model of the simulator's contract, and of the ledger's rules for contract ops. It shares no code with either.

use std::collections::BTreeMap;
use witan_ledger::Value;
use witan_types::contract::{
    ABI_VERSION, CallCause, CallResult, Descriptor, code_keys, data_key, descriptor_key, event_count_key,
};
use witan_types::{Account, Key, Op, Transaction, Wire as _, sha256};

const MODULE: &[u8] = include_bytes!("../../workload/contracts/bank.wasm");
/// The holders in every book.
pub(crate) const HOLDERS: [u8; 2] = *b"01";
/// No instance starts with less fuel, because its page of memory costs this much.
const PAGE_FUEL: u64 = 8_192;

pub(super) type State = BTreeMap<Key, Value>;
/// The cause of a failure, and the contract's error code.
pub(super) type Trap = (CallCause, u32);

/// A table of the bank, with a number for each holder.
#[derive(Clone, Copy, Debug)]
#[repr(u8)]
pub(crate) enum Book {
    Supply = b's',
    Tokens = b't',
    Deposits = b'd',
    Clock = b'c',
    Upgrades = b'u',
}

impl Book {
    pub(crate) fn key(self, contract: &Account, holder: u8) -> Key {
        data_key(contract, &[self as u8, holder])
    }
}

/// The bank's module. Its results start with `edition`, which shows the code that ran.
pub(crate) fn code(edition: u8) -> Vec<u8> {
    let mut code = MODULE.to_vec();
    code.pop();
    code.push(edition);
    code
}

pub(crate) fn input(holder: u8, amount: u64) -> Vec<u8> {
    [&[holder][..], &amount.to_le_bytes()].concat()
}

/// The number in an input, an output or an event.
pub(super) fn amount_in(bytes: &[u8]) -> i128 {
    bytes.last_chunk().copied().map_or(0, u64::from_le_bytes).into()
}

/// The number in a book, an event count or a balance; 0 if it is absent.
pub(super) fn number(value: Option<&Value>) -> i128 {
    match value {
        Some(Value::Bytes(bytes)) => amount_in(bytes),
        Some(Value::Balance(balance)) => balance.cast_signed(),
        _ => 0,
    }
}

fn bytes_of(number: i128) -> Vec<u8> {
    u64::try_from(number).unwrap_or(u64::MAX).to_le_bytes().to_vec()
}

/// The writes of one transaction, over the state before it.
#[derive(Debug)]
pub(super) struct Draft<'a> {
    pub(super) state: &'a State,
    pub(super) writes: BTreeMap<Key, Option<Value>>,
}

impl Draft<'_> {
    pub(super) fn get(&self, key: &Key) -> Option<&Value> {
        self.writes.get(key).map_or_else(|| self.state.get(key), Option::as_ref)
    }

    fn bytes(&self, key: &Key) -> Option<&[u8]> {
        if let Some(Value::Bytes(bytes)) = self.get(key) { Some(bytes) } else { None }
    }

    fn put(&mut self, key: Key, bytes: Vec<u8>) {
        self.writes.insert(key, Some(Value::Bytes(bytes)));
    }

    /// Runs the op at `index`, which uses `contract`, at a block time. The result has no fuel.
    pub(super) fn execute(
        &mut self,
        transaction: &Transaction,
        (index, contract): (usize, Account),
        time_ms: u64,
    ) -> Result<CallResult, Trap> {
        let descriptor = self.bytes(&descriptor_key(&contract)).and_then(|it| Descriptor::decode(it).ok());
        let (method, input, fuel, deposit, withdraw) = match (transaction.ops.get(index), descriptor) {
            (Some(Op::Deploy { .. }), Some(_)) => return Err((CallCause::ContractExists, 0)),
            (Some(Op::Deploy { code, admin, input, fuel, .. }), None) => {
                self.install(&contract, code, *admin)?;
                ("_init", input, *fuel, 0, 0)
            }
            (Some(Op::Upgrade { .. }), Some(old)) if old.admin != Some(transaction.signer) => {
                return Err((CallCause::NotAdmin, 0));
            }
            (Some(Op::Upgrade { code, admin, input, fuel, .. }), Some(_)) => {
                self.install(&contract, code, *admin)?;
                ("_migrate", input, *fuel, 0, 0)
            }
            (Some(Op::Call { method, input, fuel, deposit, withdraw, .. }), Some(_)) => {
                (method.as_str(), input, *fuel, deposit.cast_signed(), withdraw.cast_signed())
            }
            _ => return Err((CallCause::NoContract, 0)),
        };
        let [module, _] = code_keys(&contract);
        let edition = self.bytes(&module).and_then(<[u8]>::last).copied().unwrap_or_default();
        let (holder, amount) = (input.first().copied().unwrap_or_default(), amount_in(input));
        let mut bank = Bank { draft: self, contract, edition, holder, result: CallResult::default() };
        match (method, index.checked_sub(1).and_then(|previous| transaction.ops.get(previous))) {
            ("missing", _) => Err((CallCause::NoMethod, 0)),
            _ if fuel < PAGE_FUEL => Err((CallCause::OutOfFuel, 0)),
            ("_init", _) => bank.add(Book::Supply, amount).and_then(|()| bank.add(Book::Tokens, amount)),
            ("_migrate", _) => bank.add(Book::Upgrades, 1),
            ("debit", _) => bank.add(Book::Tokens, -amount),
            ("credit", Some(Op::Call { input, .. })) => bank.add(Book::Tokens, amount_in(input)),
            ("balance", _) => {
                bank.output(bank.load(Book::Tokens));
                Ok(())
            }
            ("deposit", _) => bank.add(Book::Deposits, deposit),
            ("withdraw", _) => bank.add(Book::Deposits, -amount),
            ("stamp", _) => bank.store(Book::Clock, time_ms.into()),
            _ => Err((CallCause::OutOfFuel, 0)),
        }?;
        if withdraw != if method == "withdraw" { amount } else { 0 } {
            return Err((CallCause::WrongWithdrawal, 0));
        }
        Ok(bank.finish(deposit - withdraw))
    }

    fn install(&mut self, contract: &Account, module: &[u8], admin: Option<Account>) -> Result<(), Trap> {
        if module.last().is_none_or(|edition| module != code(*edition)) {
            return Err((CallCause::InvalidCode, 0));
        }
        let (code_hash, code_bytes) = (sha256(&[module]), u32::try_from(module.len()).unwrap_or(u32::MAX));
        self.put(
            descriptor_key(contract),
            Descriptor { abi: ABI_VERSION, code_hash, code_bytes, admin }.encode(),
        );
        let [first, _] = code_keys(contract);
        self.put(first, module.to_vec());
        Ok(())
    }
}

/// One invocation of the bank.
struct Bank<'a, 's> {
    draft: &'a mut Draft<'s>,
    contract: Account,
    edition: u8,
    holder: u8,
    result: CallResult,
}

impl Bank<'_, '_> {
    fn load(&self, book: Book) -> i128 {
        number(self.draft.get(&book.key(&self.contract, self.holder)))
    }

    fn output(&mut self, value: i128) {
        self.result.output = [vec![self.edition], bytes_of(value)].concat();
    }

    fn store(&mut self, book: Book, value: i128) -> Result<(), Trap> {
        if value < 0 {
            return Err((CallCause::Rejected, book as u32));
        }
        let stored = (value > 0).then(|| Value::Bytes(bytes_of(value)));
        self.draft.writes.insert(book.key(&self.contract, self.holder), stored);
        self.output(value);
        self.result.events.push(self.result.output.clone());
        Ok(())
    }

    fn add(&mut self, book: Book, delta: i128) -> Result<(), Trap> {
        self.store(book, self.load(book) + delta)
    }

    /// Numbers the events, and adds the net payment to the contract's balance.
    fn finish(mut self, income: i128) -> CallResult {
        if !self.result.events.is_empty() {
            let key = event_count_key(&self.contract);
            let first = number(self.draft.get(&key));
            self.result.first_event = u64::try_from(first).unwrap_or(u64::MAX);
            self.draft.put(key, bytes_of(first + self.result.events.len() as i128));
        }
        if income != 0 {
            let key = Key::balance_of(&self.contract);
            let balance = number(self.draft.get(&key)) + income;
            self.draft.writes.insert(key, Some(Value::Balance(balance.cast_unsigned())));
        }
        self.result
    }
}
