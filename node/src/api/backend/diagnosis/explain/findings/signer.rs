//! Findings about the remote signer.

use super::super::situation::Situation;
use super::{Found, critical, info};
use witan_consensus::guard::Refusal;
use witan_types::{GroupId, Hash};

const UNAVAILABLE: &str = "SIGNER_UNAVAILABLE";

/// Reports that the signer is unreachable, or cannot sign for one of this node's seats.
pub(super) fn unavailable(situation: &Situation, found: &mut Vec<Found>) {
    let (me, Some(signer)) = (situation.node.as_str(), &situation.signer) else { return };
    let view = match &signer.connection {
        Ok(view) => view,
        Err(why) => {
            let text = format!("{me} cannot sign, because its signer is unreachable: {why}.");
            let fix = format!(
                "Check `witan signer status` and signer.address. {me} follows the chain, and reconnects by itself."
            );
            return found.push(critical(UNAVAILABLE, None, &[me], text, fix));
        }
    };
    if let Some((_, _, key)) = situation.unsigned.iter().find(|(_, _, key)| !view.keys.contains(key)) {
        let text =
            format!("{me} cannot sign, because its signer does not hold the validator key {}.", Hash(key.0));
        let fix =
            "Check that signer.address names this validator's signer, and restart the signer with that key.";
        return found.push(critical(UNAVAILABLE, None, &[me], text, fix.into()));
    }
    for (group, running, key) in &situation.unsigned {
        let (cause, first_step) = match view.epoch(key, *group) {
            signed if signed > *running => (format!("in epoch {signed}"), "Wait if it is catching up"),
            signed if signed == *running => {
                ("other statements in it".into(), "Stop any second copy that `witan signer status` lists")
            }
            _ => continue,
        };
        let text = format!(
            "{me} cannot sign in epoch {running} of group {group}, because its signer has signed {cause}."
        );
        let fix = format!(
            "{first_step}. If a restore or a recovery has dropped what it signed, rotate the validator key, or run \
             `witan chain recover --group {group}` if the group has no quorum."
        );
        found.push(critical(UNAVAILABLE, Some(*group), &[me], text, fix));
    }
}

/// Reports a recent refusal that the group has got past.
pub(super) fn refusals(situation: &Situation, found: &mut Vec<Found>) {
    let me = situation.node.as_str();
    let is_over = |(group, _): &(GroupId, Refusal)| situation.unsigned.iter().all(|(id, ..)| id != group);
    if let Some((group, refusal)) =
        situation.signer.as_ref().and_then(|signer| signer.refusal).filter(is_over)
    {
        let text = format!("{me}'s signer has refused a statement of group {group}: {refusal}.");
        let fix = format!(
            "Look for a second copy of {me} among the clients in `witan signer status`, and stop it. If there is \
             none and the group was not just recovered, {me} runs on restored data: rotate its key."
        );
        found.push(info("SIGNER_REFUSES", Some(group), &[me], text, fix));
    }
}
