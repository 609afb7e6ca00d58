//! Both tokens are conserved, a payment takes effect in both or in neither, and none that anybody knew of is lost.

use super::{Index, Line};
use crate::protocol::{Amount, Book, Reply, Request, Status};
use crate::tokens::{ROUND, SUPPLY, amount};
use std::collections::{BTreeMap, BTreeSet};

/// A payment's call, and the first reply that showed it as committed.
struct Sent<'a> {
    line: Line<'a>,
    witness: Option<Line<'a>>,
}

/// By their numbers.
type Payments<'a> = BTreeMap<u64, Sent<'a>>;

pub(super) fn judge(index: &Index<'_>) -> Vec<String> {
    let mut payments = Payments::new();
    for &line in &index.lines {
        if let Request::Pay { number, .. } = line.call.request {
            let witness = (line.status() == Status::Committed).then_some(line);
            payments.insert(number, Sent { line, witness });
        }
    }
    let mut violations = Vec::new();
    // Lines are in the order in which they ended, so each view follows its witnesses.
    for &line in &index.lines {
        let found = match (&line.call.request, &line.call.reply) {
            // The payer has the funds, so the estimate was too low or the shard has lost the contract.
            (Request::Pay { number, .. }, Reply::Outcome { reason: Some(reason), .. })
                if reason == "CALL_FAILED" =>
            {
                vec![format!("a call of payment {number} failed")]
            }
            (
                Request::QueryBalance { round, .. } | Request::ReadBalances { round, .. },
                Reply::Balances { balances },
            ) => check_round(line, *round, balances, &mut payments),
            (Request::ScanBalances { .. }, Reply::Books { books }) => check_books(line, books, &mut payments),
            _ => continue,
        };
        violations.extend(found.into_iter().map(|why| format!("{line}: {why}")));
    }
    violations
}

fn check_books<'a>(view: Line<'a>, books: &[Book; 2], payments: &mut Payments<'a>) -> Vec<String> {
    let mut violations = Vec::new();
    let mut rounds: BTreeSet<u64> = payments.keys().map(|number| number / ROUND).collect();
    for (token, book) in books.iter().enumerate() {
        let sum = book.paid.iter().fold(book.unpaid.0, |sum, (_, paid)| sum.saturating_add(paid.0));
        if sum != SUPPLY {
            violations.push(format!("the balances of token {token} sum to {sum} instead of {SUPPLY}"));
        }
        rounds.extend(book.paid.iter().map(|(round, _)| round));
    }
    for round in rounds {
        let paid = |book: &Book| book.paid.iter().find(|it| it.0 == round).map_or(Amount(0), |it| it.1);
        violations.extend(check_round(view, round, &books.each_ref().map(paid), payments));
    }
    violations
}

/// Checks the balances of a round's recipient. A query has only one, and may be stale.
fn check_round<'a>(
    view: Line<'a>,
    round: u64,
    balances: &[Amount],
    payments: &mut Payments<'a>,
) -> Vec<String> {
    let is_strict = !matches!(view.call.request, Request::QueryBalance { .. });
    let balance = match (is_strict, balances) {
        (false, [only]) => only.0,
        (true, [one, other]) if one == other => one.0,
        _ => return vec![format!("round {round} was not paid alike in both tokens: {balances:?}")],
    };
    let (mut violations, mut expected) = (Vec::new(), 0);
    let first = round.saturating_mul(ROUND);
    for (&number, Sent { line, witness }) in payments.range_mut(first..first.saturating_add(ROUND)) {
        if balance & amount(number) == 0 {
            if let Some(witness) = witness.filter(|it| is_strict && it.call.ended_us < view.call.began_us) {
                violations.push(format!("payment {number} is missing, but was committed in {witness}"));
            }
            continue;
        }
        if line.call.began_us > view.call.ended_us {
            violations.push(format!("payment {number} had not begun"));
        } else if !matches!(line.status(), Status::Committed | Status::Unknown) {
            violations.push(format!("payment {number} was reported as {:?}, but took effect", line.status()));
        }
        if witness.is_none_or(|it| it.call.ended_us > view.call.ended_us) {
            *witness = Some(view);
        }
        expected += amount(number);
    }
    if balance != expected {
        violations.push(format!("no set of payments of round {round} gives {balance}"));
    }
    violations
}
