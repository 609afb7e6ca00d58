//! What clients remember of a chain, after the network has returned to a backup.

use crate::harness::command::{run, text};
use crate::harness::network::{DEADLINE, Testnet, tell_story};
use crate::harness::slots::Slot;
use crate::membership::epochs::{govern, json, refusal};
use witan_rpc::{Bookmark, ClientError, RpcError, Since, StateNews};
use witan_testnet::local::Spec;

async fn bookmarks(testnet: &Testnet) -> Vec<Bookmark> {
    testnet.subscriber("n0").await.state(b"key", None).await.unwrap().bookmarks()
}

/// The first key that changed after these positions.
async fn resume(testnet: &Testnet, from: &[Bookmark]) -> Result<witan_rpc::Blob, ClientError> {
    let since = Some(Since::Bookmarks(from.to_vec()));
    let mut changes = testnet.subscriber("n0").await.state(b"key", since).await?;
    let StateNews::Change(change) = tokio::time::timeout(DEADLINE, changes.next()).await.unwrap()?.unwrap();
    Ok(change.key)
}

#[test]
fn positions_and_journals_from_after_a_backup_are_refused_after_each_recovery_from_it() {
    let slot = Slot::take();
    let spec = Spec { validators: 1, port_base: slot.port_base(), ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        let (backup, records) = (testnet.path("backup.snapshot"), testnet.path("records.jsonl"));
        let (home, import) =
            (testnet.network.node("n0").unwrap().home.clone(), format!("import {}", text(&records)));
        std::fs::write(&records, r#"{"key": "key/lost", "value": "1"}"#).unwrap();
        govern(testnet, "chain upgrade").await;
        json(testnet, "tx put key/kept 1 --wait sealed").await;
        let report = run(&["snapshot", "create", "--home", text(&home), "--out", text(&backup), "--json"])
            .await
            .json();
        let mut kept = bookmarks(testnet).await;
        for (bookmark, group) in kept.iter_mut().zip(report["groups"].as_array().unwrap()) {
            bookmark.height = group["height"].as_u64().unwrap() + 1;
        }
        for _ in 0..2 {
            json(testnet, &format!("{import} --again")).await;
            govern(testnet, "shard add").await;
            assert_eq!(json(testnet, &import).await["loadedBefore"], 1);
            let lost = bookmarks(testnet).await;
            assert_eq!(lost.len(), 3);

            testnet.network.kill_all().await.unwrap();
            std::fs::remove_dir_all(home.join("data")).unwrap();
            run(&["snapshot", "restore", text(&backup), "--home", text(&home), "--json"]).await.json();
            testnet.network.start_all().unwrap();
            testnet.network.wait_answering(&["n0".to_owned()], DEADLINE).await.unwrap();
            assert!(resume(testnet, &lost).await.unwrap_err().rpc().is_some_and(RpcError::retryable));

            govern(testnet, "chain recover --all").await;
            json(testnet, "tx put key/new 1").await;
            for bookmark in lost {
                let error = resume(testnet, &[bookmark]).await.unwrap_err();
                assert_eq!(error.rpc(), Some(&RpcError::Abandoned { group: bookmark.group }));
            }
            assert_eq!(resume(testnet, &kept).await.unwrap(), witan_rpc::Blob::from(b"key/new".as_slice()));
            assert!(refusal(testnet, &import).await.contains("--again"));
        }
    });
}
