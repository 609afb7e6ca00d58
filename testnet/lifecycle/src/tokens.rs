//! Two token contracts, from which the applications pay the same amount in one transaction.
//!
//! The payments are grouped into rounds, each with a recipient of its own. Within a round, every amount is a different
//! power of two, so a recipient's balance shows exactly which payments it includes.

use crate::Fallible;
use crate::cluster::{Cluster, ISSUER_ACCOUNT};
use crate::history::CLIENTS;
use std::ops::Range;
use witan_ledger::slot_of;
use witan_localnet::local::Network;
use witan_rpc::Writer;
use witan_types::contract::{address, data_key, descriptor_key};
use witan_types::{Account, Hash, Key, Op, PublicKey, SecretKey};

const CODE: &[u8] = include_bytes!("../../../contracts/examples/wasm/token.wasm");
/// The number of payments in a round.
pub(crate) const ROUND: u64 = 64;
/// The supply of each token, of which each application gets a quarter.
pub(crate) const SUPPLY: u128 = 1 << 100;
/// The tokens start in different shards. About half of all slot moves take each of them, and none takes both.
const SLOTS: [Range<u16>; 2] = [1_300..1_350, 2_750..2_800];
/// The start of a recipient's account. The round follows.
const RECIPIENT_TAG: [u8; 24] = *b"lifecycle token payments";
const SETUP_FUEL: u64 = 500_000;

pub(crate) type Tokens = [Account; 2];

pub(crate) fn amount(payment: u64) -> u128 {
    1 << (payment % ROUND)
}

pub(crate) fn recipient(round: u64) -> Account {
    let mut bytes = [0; 32];
    let (tag, number) = bytes.split_at_mut(RECIPIENT_TAG.len());
    tag.copy_from_slice(&RECIPIENT_TAG);
    number.copy_from_slice(&round.to_le_bytes());
    Account(PublicKey(bytes))
}

/// The inverse of [`recipient`].
pub(crate) fn round_of(account: &[u8]) -> Option<u64> {
    account.strip_prefix(&RECIPIENT_TAG)?.try_into().ok().map(u64::from_le_bytes)
}

/// The input of the method `transfer`.
pub(crate) fn transfer_input(to: &Account, amount: u128) -> Vec<u8> {
    [to.0.0.as_slice(), &amount.to_le_bytes()].concat()
}

/// The key of an account's balance. With no bytes, it is the prefix of all balances.
pub(crate) fn balance_key(token: &Account, account: &[u8]) -> Key {
    data_key(token, &[b"b", account].concat())
}

pub(crate) fn addresses(network: &Network) -> Fallible<Tokens> {
    let issuer = Account(secret(network, ISSUER_ACCOUNT)?.public());
    Ok(salts(&issuer).map(|salt| address(&issuer, salt)))
}

/// Deploys both tokens, and funds the applications. The network must run protocol 6.
pub(crate) async fn deploy(cluster: &Cluster) -> Fallible {
    let network = cluster.network()?;
    let key = secret(&network, ISSUER_ACCOUNT)?;
    let issuer = Account(key.public());
    let writer = Writer::connect(cluster.nodes().into_iter().map(|node| node.client).collect(), key).await?;
    for salt in salts(&issuer) {
        let input = SUPPLY.to_le_bytes().into();
        let mut ops = vec![Op::Deploy { salt, code: CODE.into(), admin: None, input, fuel: SETUP_FUEL }];
        for index in (0..network.description().accounts.len()).rev().take(CLIENTS.len()) {
            ops.push(Op::Call {
                contract: address(&issuer, salt),
                method: "transfer".into(),
                input: transfer_input(&Account(secret(&network, index)?.public()), SUPPLY / 4),
                fuel: SETUP_FUEL,
                deposit: 0,
                withdraw: 0,
            });
        }
        writer.send(Vec::new(), ops).await?;
    }
    Ok(())
}

fn salts(issuer: &Account) -> [u64; 2] {
    let slot = |salt: &u64| slot_of(&descriptor_key(&address(issuer, *salt)));
    SLOTS.map(|slots| (0..u64::MAX).find(|salt| slots.contains(&slot(salt))).unwrap_or_default())
}

fn secret(network: &Network, index: usize) -> Fallible<SecretKey> {
    let account = network.description().accounts.get(index).ok_or("too few accounts")?;
    Ok(SecretKey::from_seed(account.secret.parse::<Hash>()?.0))
}
