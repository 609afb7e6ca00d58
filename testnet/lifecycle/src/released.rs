//! The start of a run from an earlier release, which creates and uses the network before each node is upgraded.

use crate::Fallible;
use crate::cluster::SIGNED_NODES;
use crate::run::Run;

/// The commands that give the released network several epochs and slot maps.
const AGEING: [&str; 5] = [
    "chain upgrade",
    "tx put released/lease held --ttl 10m",
    "chain set-engine --group 3 paxos",
    "shard move --slots 0..99 --to 2",
    "testnet load --tps 20 --for 5s --acknowledged load.jsonl",
];

/// Ages the network under the release, replaces its nodes one by one, and then moves keys to signers.
pub(crate) async fn age_and_upgrade(Run { cluster, history, .. }: &Run<'_>) -> Fallible {
    for line in AGEING {
        let began_us = history.now_us();
        cluster.witan(line).await?;
        cluster.settle().await?;
        history.step("Released".into(), line.into(), began_us)?;
    }
    cluster.use_current_binary();
    for node in cluster.nodes() {
        let began_us = history.now_us();
        cluster.stop(&node.name).await?;
        cluster.start(&node.name).await?;
        cluster.settle().await?;
        // The nodes that it reaches must commit with this mix of versions.
        cluster.witan(&format!("tx put released/{} upgraded --wait sealed", node.name)).await?;
        history.step("UpgradeNode".into(), node.name, began_us)?;
    }
    for name in SIGNED_NODES {
        let began_us = history.now_us();
        cluster.network()?.move_keys_to_signers(&[name.into()]).await?;
        cluster.start(name).await?;
        cluster.settle().await?;
        history.step("MoveKeyToSigner".into(), name.into(), began_us)?;
    }
    Ok(())
}
