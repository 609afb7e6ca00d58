//! Findings about a node that is cut off from all validators by its own keys or configuration.

use super::super::situation::{Link, Situation};
use super::super::words::{MAX_NAMED, by_count, listed};
use super::{Found, critical};

/// Whether this node cannot know the state of its groups, and so must not blame their members.
pub(super) fn is_isolated(situation: &Situation) -> bool {
    let members = || situation.groups.iter().flat_map(|group| &group.members);
    let is_alone = members().next().is_some() && members().all(|member| member.is_me || !member.connected);
    let is_follower = members().all(|member| !member.is_me);
    let is_shut_out = situation.is_removed || (is_alone && (is_follower || !refusing(situation).is_empty()));
    is_shut_out
        && situation.lacks_root_quorum()
        && !situation.strangers.iter().any(|stranger| stranger.validator)
}

fn refusing(situation: &Situation) -> Vec<&str> {
    situation
        .links
        .iter()
        .filter(|(_, link)| **link == Link::Refuses)
        .map(|(name, _)| name.as_str())
        .collect()
}

/// Reports an isolated node.
pub(super) fn isolated(situation: &Situation, found: &mut Vec<Found>) {
    if !is_isolated(situation) {
        return;
    }
    let (me, refusing) = (situation.node.as_str(), refusing(situation));
    let admit = format!(
        "If its node key was rotated, restart it with the new one as keys/node.key. Operators can admit it as a \
         follower with `witan chain followers allow {}`.",
        situation.node_id
    );
    let recover = "If the network was restored from a snapshot, `witan chain recover --all` admits validators with \
                   newer keys, and those named with --replace.";
    let (cause, fix) = if situation.is_removed {
        ("has a node key that this permissioned network has removed".to_owned(), admit)
    } else if !refusing.is_empty() {
        let does = by_count(refusing.len(), "does", "do");
        (
            format!("is refused by {}, which probably {does} not list its node key", listed(&refusing)),
            format!("{admit} {recover}"),
        )
    } else if !situation.sources.is_empty() {
        (
            format!("reaches only {}, which its ledger does not list", listed(&situation.sources)),
            format!(
                "Wait while it fetches the changes that it missed. If it gets no blocks, add a current validator to \
                 its p2p.peers. {recover}"
            ),
        )
    } else {
        ("can't reach any validator".to_owned(), peers_remedy(situation))
    };
    let text = format!("{me} {cause}, so the status of its groups is unknown.");
    found.push(critical("NO_QUORUM", None, &[me], text, fix));
}

fn peers_remedy(situation: &Situation) -> String {
    let me = situation.node.as_str();
    let outdated = situation.links.iter().filter_map(|(name, link)| match link {
        Link::OtherNode(address) => Some(other_node_remedy(me, name, address) + "."),
        _ => None,
    });
    let outdated: Vec<String> = outdated.take(MAX_NAMED).collect();
    if !outdated.is_empty() {
        return outdated.join(" ");
    }
    format!(
        "Check `peers` under [p2p] in {me}'s config.toml: it must list a running validator, with its correct id, as \
         0x<node id>@host:port."
    )
}

/// The remedy for a peer at whose address another node key answers.
pub(super) fn other_node_remedy(me: &str, name: &str, address: &str) -> String {
    format!(
        "Another node key answers at {name}'s address. If that is its new key, put {address} into {me}'s p2p.peers \
         and restart {me}; if it is its old key, restart {name} with the new one as keys/node.key"
    )
}
