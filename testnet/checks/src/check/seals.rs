//! The seal check: each seal verifies against genesis alone and certifies the block that the chain
//! has at its height. A recovery of the root group verifies by its operators' signatures.

use super::agreement::Chains;
use super::evidence::Evidence;
use super::report::{Finding, Verdict};
use super::{LiveNode, Network, Source};
use crate::Promise;
use futures::StreamExt as _;
use futures::stream;
use std::collections::BTreeSet;
use std::error::Error;
use witan_ledger::configuration::ImposedEpoch;
use witan_ledger::{EpochLink, PortableEpoch};
use witan_light::{LightError, Verifier};
use witan_rpc::{ClientError, RpcError};
use witan_types::{BlockId, Epoch, GroupId, Height, Seal, SealedHeader, Wire as _};

/// The maximum number of recent seals verified per group. A seal also covers older blocks through
/// parent hashes.
pub(super) const MAX_SEALS: u64 = 5_000;
/// The maximum number of concurrent seal requests.
const CONCURRENCY: usize = 32;

/// The result of fetching one seal.
enum Fetched {
    /// A node returned a seal.
    Seal { node: String, bytes: Vec<u8> },
    /// A node reports the height as sealed but has no seal for it.
    Missing { node: String },
    /// Every request failed.
    Nothing(String),
}

pub(super) async fn check<S: Source>(
    network: &Network<'_, S>,
    mut verifier: Verifier,
    from: Option<Height>,
    chains: &Chains,
) -> Finding {
    let mut finding = Finding::of(Promise::ValidSeals);
    let (mut covered, mut total) = (Vec::new(), 0_u64);
    for group in network.groups() {
        let hosts = network.hosts(group);
        let sealed =
            hosts.iter().filter_map(|host| host.group(group)).map(|status| status.sealed_height).max();
        let Some(sealed) = sealed.filter(|sealed| *sealed > 0) else {
            finding.add_gap(format!("group {group}: no responsive node has a seal"));
            continue;
        };
        let newest = sealed.saturating_sub(MAX_SEALS).saturating_add(1);
        // Each seal below the oldest kept block would cost a failed request to every host.
        let kept = chains.get(&group).and_then(|chain| chain.keys().next()).copied().unwrap_or(1);
        let first = from.unwrap_or(1).max(newest).max(kept);
        if first > 1 {
            finding.add_gap(format!("seals below {first} of group {group}: later seals cover those blocks"));
        }
        let asked = stream::iter(first..=sealed).map(|height| fetch(group, height, &hosts));
        let mut asked = asked.buffered(CONCURRENCY).zip(stream::iter(first..=sealed));
        let mut verified = 0_u64;
        while let Some((fetched, height)) = asked.next().await {
            let known = chains.get(&group).and_then(|chain| chain.get(&height)).copied();
            match fetched {
                Fetched::Seal { node, bytes } => {
                    let expected = Expected { group, height, known };
                    match verify(&hosts, &mut verifier, expected, &bytes).await {
                        Ok(()) => verified = verified.saturating_add(1),
                        Err(why) => finding.add_violation(Evidence::Seal { node, group, height, why }),
                    }
                }
                Fetched::Missing { node } => {
                    let why = "the node reports the height as sealed but has no seal for it".to_owned();
                    finding.add_violation(Evidence::Seal { node, group, height, why });
                }
                Fetched::Nothing(why) => finding.add_gap(format!("seals of group {group}: {why}")),
            }
        }
        total = total.saturating_add(verified);
        covered.push(format!("group {group}: {verified} of {sealed}"));
    }
    finding.covered = format!("seals verified from genesis: {}", covered.join(", "));
    if total == 0 && finding.verdict == Verdict::Kept {
        finding.verdict = Verdict::NotJudged;
    }
    finding
}

/// Fetches a seal from a host chosen round-robin by height, falling back to the others on error.
async fn fetch<S: Source>(group: GroupId, height: Height, hosts: &[&LiveNode<'_, S>]) -> Fetched {
    let holds =
        |host: &&&LiveNode<'_, S>| host.group(group).is_some_and(|status| status.sealed_height >= height);
    let holders: Vec<&&LiveNode<'_, S>> = hosts.iter().filter(holds).collect();
    let first = usize::try_from(height).unwrap_or(0).checked_rem(holders.len()).unwrap_or(0);
    let mut last = Fetched::Nothing("no node has them".into());
    for host in holders.iter().cycle().skip(first).take(holders.len()) {
        match host.source.seal(group, height).await {
            Ok(seal) => return Fetched::Seal { node: host.name().to_owned(), bytes: seal.encoded },
            Err(ClientError::Rpc(RpcError::NotFound { .. })) => {
                return Fetched::Missing { node: host.name().to_owned() };
            }
            Err(error) => last = Fetched::Nothing(format!("{}: {error}", host.name())),
        }
    }
    last
}

/// The group, height and, if known, block id that a seal must match.
struct Expected {
    group: GroupId,
    height: Height,
    known: Option<BlockId>,
}

async fn verify<S: Source>(
    hosts: &[&LiveNode<'_, S>],
    verifier: &mut Verifier,
    expected: Expected,
    bytes: &[u8],
) -> Result<(), String> {
    let seal = Seal::decode(bytes).map_err(|error| format!("cannot decode it: {error}"))?;
    let outcome = &seal.outcome;
    if (outcome.group, outcome.height) != (expected.group, expected.height) {
        return Err(format!("it is for height {} of group {}", outcome.height, outcome.group));
    }
    if let Err(LightError::UnknownEpoch(..) | LightError::UnknownGroup(_)) = verifier.verify_seal(&seal) {
        learn(hosts, verifier, outcome.group, outcome.epoch).await?;
    }
    verifier.verify_seal(&seal).map_err(|error| error.to_string())?;
    match expected.known.filter(|known| *known != outcome.block_id) {
        Some(known) => Err(format!("it certifies block {}, but the chain has {known}", outcome.block_id)),
        None => Ok(()),
    }
}

/// Teaches the verifier an epoch, using the first host that returns a valid proof.
async fn learn<S: Source>(
    hosts: &[&LiveNode<'_, S>],
    verifier: &mut Verifier,
    group: GroupId,
    epoch: Epoch,
) -> Result<(), String> {
    let mut whys = BTreeSet::new();
    for host in hosts {
        if let Err(why) = follow_root(host.source, verifier).await {
            whys.insert(format!("{}: {why}", host.name()));
        }
        if verifier.engine(group, epoch).is_some() {
            return Ok(());
        }
        let proved = match host.source.epoch(group, epoch).await {
            Ok(view) => view.proof.ok_or_else(|| "no proof returned".to_owned()),
            Err(error) => Err(error.to_string()),
        };
        let learned = proved.and_then(|proof| {
            let portable = PortableEpoch::decode(&proof.bytes).map_err(|error| error.to_string())?;
            verifier.learn_epoch(&portable).map(drop).map_err(|error| error.to_string())
        });
        match learned {
            Ok(()) => return Ok(()),
            Err(why) => whys.insert(format!("{}: {why}", host.name())),
        };
    }
    let whys: Vec<String> = whys.into_iter().collect();
    Err(format!("cannot verify epoch {epoch} of group {group}: {}", whys.join("; ")))
}

/// Teaches the verifier all later epochs of the root group. A proof has only the latest links, and
/// none from before a recovery.
async fn follow_root<S: Source>(
    source: &S,
    verifier: &mut Verifier,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    loop {
        let from = *verifier.root_epochs().end();
        let page = source.epoch_links(from).await?;
        for link in &page.links {
            verifier.learn_root_epoch(&EpochLink::decode(&link.0)?)?;
        }
        if let (Some(base), Some(recovery)) = (&page.recovery_base, &page.recovery) {
            verifier
                .learn_root_recovery(&SealedHeader::decode(&base.0)?, &ImposedEpoch::decode(&recovery.0)?)?;
        }
        if *verifier.root_epochs().end() == from {
            return Ok(());
        }
    }
}
