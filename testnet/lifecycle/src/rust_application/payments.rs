//! The requests about the [`tokens`](crate::tokens).

use super::written;
use crate::Fallible;
use crate::protocol::{Amount, Book, Reply};
use crate::tokens::{Tokens, balance_key, round_of};
use witan_rpc::encoding::read_hex;
use witan_rpc::server::ScanRange;
use witan_rpc::{At, Client, Order, ScanItem, ValueView, Writer};
use witan_types::Op;

/// Small, so that a long run's scans have several pages.
const PAGE: u32 = 20;

pub(super) async fn pay(writer: &Writer, tokens: &[String; 2], input: &str) -> Fallible<Reply> {
    let (method, input) = ("transfer".to_owned(), read_hex(input)?);
    // The writer estimates fuel that is 0.
    let call = |contract| Op::Call {
        contract,
        method: method.clone(),
        input: input.clone(),
        fuel: 0,
        deposit: 0,
        withdraw: 0,
    };
    let mut reply = written(writer.send(Vec::new(), parse(tokens)?.map(call).into()).await)?;
    // The calls' results are no lists.
    if let Reply::Outcome { reads, .. } = &mut reply {
        reads.clear();
    }
    Ok(reply)
}

pub(super) async fn query(node: &Client, token: &str, input: &str) -> Fallible<Reply> {
    let view = node.query_contract(token.parse()?, "balance", &read_hex(input)?, None, At::Latest).await?;
    let output = view.output.ok_or_else(|| format!("the query failed: {:?}", view.failed_call))?;
    Ok(Reply::Balances { balances: vec![amount(&output)] })
}

pub(super) async fn read(node: &Client, keys: &[String]) -> Fallible<Reply> {
    let keys = keys.iter().map(|key| read_hex(key)).collect::<Result<Vec<_>, _>>()?;
    Ok(Reply::Balances { balances: node.strict_states(&keys).await?.items.iter().map(balance).collect() })
}

pub(super) async fn scan(node: &Client, tokens: &[String; 2]) -> Fallible<Reply> {
    let (range, mut cursor) = (ScanRange::prefix(b"@/data/".to_vec()), None);
    let (tokens, mut books) = (parse(tokens)?, <[Book; 2]>::default());
    loop {
        let page = node.scan_consistently((&range, Order::Asc), PAGE, cursor).await?;
        for (token, book) in tokens.iter().zip(&mut books) {
            let prefix = balance_key(token, &[]).0;
            for item in &page.items {
                match item.key.strip_prefix(prefix.as_slice()).map(round_of) {
                    Some(Some(round)) => book.paid.push((round, balance(item))),
                    Some(None) => book.unpaid.0 = book.unpaid.0.saturating_add(balance(item).0),
                    None => {}
                }
            }
        }
        cursor = page.next_cursor;
        if cursor.is_none() {
            return Ok(Reply::Books { books });
        }
    }
}

fn parse([one, other]: &[String; 2]) -> Fallible<Tokens> {
    Ok([one.parse()?, other.parse()?])
}

fn balance(item: &ScanItem) -> Amount {
    match &item.value {
        None => Amount(0),
        Some(ValueView::Bytes(bytes)) => amount(bytes),
        Some(_) => amount(&[]),
    }
}

/// No payments add up to the largest number, so the judge reports garbage.
fn amount(bytes: &[u8]) -> Amount {
    Amount(bytes.try_into().map_or(u128::MAX, u128::from_le_bytes))
}
