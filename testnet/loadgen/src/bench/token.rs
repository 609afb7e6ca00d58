//! The example token, deployed and funded for a load of transfers.

use super::{BenchError, BenchPlan};
use crate::load::Layout;
use crate::load::presign::{LOAD_SIGNERS, load_signer, token_transfer};
use witan_rpc::{At, Client, WriteError, Writer};
use witan_types::{Account, ChainId, Op, Transaction};

const TOKEN: &[u8] = include_bytes!("token.wasm");
/// More than a signer can spend in a run.
const FUNDS: u128 = 1 << 64;

fn failed(error: WriteError) -> BenchError {
    BenchError::Calls { method: "tx_submit", why: error.to_string() }
}

/// Deploys a token and funds the signers of a plan. Returns the layout of transfers to this many accounts, with the fuel
/// that a client would declare.
///
/// # Errors
/// If the network lacks contracts, or a transaction fails.
pub async fn deploy_token(plan: &BenchPlan, accounts: u64) -> Result<Layout, BenchError> {
    let node = Client::new(&plan.nodes.first().ok_or(BenchError::NoNodes)?.rpc)?;
    let writer = Writer::connect(vec![node.clone()], load_signer(plan.seed, 0)).await?;
    let (contract, _) = writer.deploy(TOKEN, None, &u128::MAX.to_le_bytes()).await.map_err(failed)?;
    let fund = |number| token_transfer(contract, Account(load_signer(plan.seed, number).public()), FUNDS, 0);
    let funding: Vec<Op> = (1..LOAD_SIGNERS as u64).map(fund).collect();
    for ops in funding.chunks(witan_types::contract::MAX_CONTRACT_OPS) {
        writer.send(Vec::new(), ops.to_vec()).await.map_err(failed)?;
    }
    let (chain, signer, ops) = (ChainId::default(), writer.account(), vec![fund(1)]);
    let transfer = Transaction { chain, signer, salt: 0, expires_at_ms: 0, checks: Vec::new(), ops };
    let fuel = node.estimate_contracts(&transfer).await?.items.iter().map(|item| item.fuel).sum();
    Ok(Layout::Transfers { contract, fuel, accounts })
}

/// Fails unless the token has made this many transfers, since a failed transaction also counts as committed.
pub(super) async fn require_transfers(
    node: &Client,
    contract: Account,
    count: u64,
) -> Result<(), BenchError> {
    let events = node.contract(contract, At::Latest).await?.events;
    if events >= count {
        return Ok(());
    }
    Err(BenchError::Calls {
        method: "tx_submit",
        why: format!("only {events} of {count} transfers succeeded"),
    })
}
