//! The audit of the banks' books, which needs no model: every consistent view of them must balance.

use super::bank::{Book, HOLDERS, number};
use crate::checkers::{CheckResult, Promise, ensure};
use std::collections::BTreeMap;
use witan_ledger::{Entry, Value};
use witan_types::{Account, Key};

/// The keys that an audit reads.
pub(crate) fn keys(contracts: &[Account]) -> impl Iterator<Item = Key> {
    contracts.iter().flat_map(|contract| {
        let books = [Book::Supply, Book::Tokens, Book::Deposits].into_iter();
        books
            .flat_map(|book| HOLDERS.map(|holder| book.key(contract, holder)))
            .chain([Key::balance_of(contract)])
    })
}

/// Checks that the tokens sum to the supply, and that each contract's balance is the sum of its deposits.
pub(crate) fn audit<'a>(
    contracts: &[Account],
    rows: impl Iterator<Item = (&'a Key, &'a Entry)>,
) -> CheckResult {
    let rows: BTreeMap<&Key, &Value> = rows.map(|(key, entry)| (key, &entry.value)).collect();
    let read = |key: Key| number(rows.get(&key).copied());
    let sum =
        |book: Book, contract: &Account| HOLDERS.iter().map(|it| read(book.key(contract, *it))).sum::<i128>();
    let [tokens, supply] =
        [Book::Tokens, Book::Supply].map(|book| contracts.iter().map(|it| sum(book, it)).sum::<i128>());
    ensure(Promise::Conservation, tokens == supply, || {
        format!("the contracts hold {tokens} tokens, but have minted {supply}")
    })?;
    contracts.iter().try_for_each(|contract| {
        let (balance, deposits) = (read(Key::balance_of(contract)), sum(Book::Deposits, contract));
        ensure(Promise::Conservation, balance == deposits, || {
            format!("contract {contract} has a balance of {balance}, but deposits of {deposits}")
        })
    })
}
