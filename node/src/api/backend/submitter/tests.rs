use super::*;
use std::future::ready;
use witan_types::{Account, ChainId, SecretKey, Transaction};

fn pooled(salt: u64) -> IdentifiedTransaction {
    let secret = SecretKey::from_seed([9; 32]);
    let (chain, signer) = (ChainId::default(), Account(secret.public()));
    let transaction =
        Transaction { chain, signer, salt, expires_at_ms: 1, checks: Vec::new(), ops: Vec::new() };
    transaction.sign(&secret).into()
}

#[test]
fn resubmitting_an_expired_transaction_reports_expiry_and_a_late_one_is_rejected() {
    let id = pooled(1).id();
    let expired = TxStatusView::outside_blocks(id, TransactionState::Expired);
    assert_eq!(is_past_expiry(id, true), Ok(expired));
    assert_eq!(is_past_expiry(id, false).unwrap_err().reason(), "EXPIRED");
}

#[tokio::test]
async fn each_transaction_of_a_batch_gets_the_result_from_its_own_group() {
    let (taking, full, short) = (GroupId(1), GroupId(2), GroupId(3));
    let mut by_group = ByGroup::new();
    for (place, group) in [taking, full, short, full, taking, short].into_iter().enumerate() {
        by_group.entry(group).or_default().push((place, pooled(place as u64)));
    }
    let is_full = RpcError::MempoolFull { retry_after_ms: RETRY_AFTER_MS };
    let answers = enqueue(by_group, |group, list| {
        ready(match group {
            _ if group == full => vec![Err(is_full.clone()); list.len()],
            _ if group == short => vec![Ok(Admission::Started)],
            _ => vec![Ok(Admission::Pending); list.len()],
        })
    });
    let answers: BTreeMap<usize, Admitted> = answers.await.collect();
    let expected: [Admitted; 6] = [
        Ok(Admission::Pending),
        Err(is_full.clone()),
        Ok(Admission::Started),
        Err(is_full),
        Ok(Admission::Pending),
        Err(stopping()),
    ];
    assert_eq!(answers.into_values().collect::<Vec<_>>(), expected);
}
