//! The contract calls of the Rust client, as `docs/clients.md` describes them.

use super::page::repository;
use crate::harness::network::{DEADLINE, Testnet, tell_story};
use crate::harness::slots::Slot;
use crate::membership::epochs::govern;
use witan_rpc::{At, EventNews, Since, Writer};
use witan_testnet::local::Spec;

fn module(name: &str) -> Vec<u8> {
    std::fs::read(repository().join(format!("contracts/examples/wasm/{name}.wasm"))).unwrap()
}

#[test]
fn a_writer_estimates_fuel_and_withdrawals_and_events_resume() {
    let slot = Slot::take();
    let spec = Spec { validators: 1, port_base: slot.port_base(), ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        govern(testnet, "chain upgrade").await;
        let client = testnet.client("n0");
        let writer = Writer::connect(vec![client.clone()], testnet.secret(0)).await.unwrap();
        let account = writer.account();
        let (escrow, _) = writer.deploy(&module("escrow"), Some(account), &[]).await.unwrap();
        let subscriber = client.subscriber().await.unwrap();
        let mut events = subscriber.events(escrow, None).await.unwrap();

        let (id, party) = (1_u64.to_le_bytes(), account.0.0);
        let terms = [&id[..], &party, &party, &u64::MAX.to_le_bytes()].concat();
        writer.call(escrow, "open", &terms, 50).await.unwrap();
        assert_eq!(client.contract(escrow, At::Latest).await.unwrap().balance, 50);

        let name = [&party[..], &id].concat();
        let error = writer.call(escrow, "claim", &name, 0).await.unwrap_err();
        assert_eq!(error.failed_call().unwrap().code, Some(6));
        assert!(error.to_string().ends_with("in op 0: the contract returned error code 6"), "{error}");
        writer.call(escrow, "release", &name, 0).await.unwrap();
        writer.call(escrow, "claim", &name, 0).await.unwrap();

        writer.upgrade(escrow, &module("counter"), &[]).await.unwrap();
        let view = client.contract(escrow, At::Latest).await.unwrap();
        assert_eq!((view.balance, view.admin), (0, Some(account)));
        let count = client.query_contract(escrow, "count", &[], None, At::Latest).await.unwrap();
        assert_eq!(count.output.as_deref(), Some(&[0; 8][..]));

        for sequence in 0..3 {
            let next = tokio::time::timeout(DEADLINE, events.next()).await.unwrap();
            let EventNews::Event(event) = next.unwrap().unwrap();
            assert_eq!(event.sequence, sequence);
            events = subscriber.events(escrow, Some(Since::Bookmarks(events.bookmarks()))).await.unwrap();
        }
    });
}
