use super::*;
use std::future::ready;

/// A stand-in of 1 KiB for the link from an epoch.
fn link(from: u64) -> HexBytes {
    HexBytes(from.to_le_bytes().repeat(128))
}

/// Asks a node that claims to be in epoch `latest`, and has the links from `recovered` to `end`.
async fn fetched(latest: u64, recovered: u64, end: u64) -> Result<EpochProofs, ProofError> {
    let page = |from: u64| EpochLinks {
        links: (from..end).take(if from < recovered { 0 } else { 128 }).map(link).collect(),
        recovered: (from < recovered).then_some(Epoch(recovered)),
        recovery: None,
        recovery_base: None,
    };
    links(Epoch(latest), |from| ready(Ok(page(from.0)))).await
}

#[tokio::test]
async fn a_document_gets_the_newest_links_that_fit_at_any_age() {
    for (latest, recovered, oldest) in
        [(16_385, 1, 1), (16_386, 1, 2), (1_016_384, 1, 1_000_000), (900_300, 900_000, 900_000)]
    {
        let found = fetched(latest, recovered, latest).await.unwrap();
        assert_eq!(found.is_truncated, oldest > recovered);
        assert!(found.links.into_iter().eq((oldest..latest).map(link)), "epoch {latest}");
    }
}

#[tokio::test]
async fn endless_links_are_refused() {
    assert!(matches!(fetched(2, 1, u64::MAX).await, Err(ProofError::Invalid(LightError::TooManyEpochs))));
}
