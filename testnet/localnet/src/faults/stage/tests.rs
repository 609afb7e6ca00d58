//! Several commands inject and heal faults on one network of stub processes.

use super::*;
use crate::local::tests::{folder, running};

fn pause(place: u16) -> Fault {
    Fault::Pause { nodes: vec![Who::Node(place)] }
}

fn kill(places: [u16; 2]) -> Fault {
    Fault::Kill { nodes: places.map(Who::Node).to_vec() }
}

#[tokio::test]
async fn concurrent_commands_share_the_fault_list() {
    let folder = folder();
    let mut network = running(&folder);
    let mut one = Stage::open(network.clone()).unwrap();
    let mut other = Stage::open(network.clone()).unwrap();
    let ids = [one.begin(&pause(0), None).await.unwrap(), other.begin(&pause(1), None).await.unwrap()];
    assert_eq!(ids, [1, 2]);
    assert_eq!(one.heal().await.unwrap().len(), 2);
    assert!(matches!(other.end(ids[1]).await, Err(StageError::Unknown { id: 2, .. })));
    assert_eq!(other.heal().await.unwrap(), []);
    network.down().await.unwrap();
}

#[tokio::test]
async fn healing_a_kill_restarts_nothing_after_the_network_was_stopped() {
    let folder = folder();
    let mut network = running(&folder);
    let mut killing = Stage::open(network.clone()).unwrap();
    let id = killing.begin(&kill([2, 3]), Some(Duration::from_secs(60))).await.unwrap();
    forget(&network).unwrap();
    network.down().await.unwrap();

    network.start("n0").unwrap();
    let mut next = Stage::open(network.clone()).unwrap();
    assert_eq!(next.begin(&pause(0), None).await.unwrap(), id, "numbers begin anew");
    assert!(matches!(killing.end(id).await, Err(StageError::Unknown { .. })));
    assert_eq!(killing.staged(), next.staged(), "the fault of the other command lasts");
    assert!(["n2", "n3"].iter().all(|name| !killing.network().is_running(name)));
    network.down().await.unwrap();
}

#[tokio::test]
async fn a_kill_fault_ends_when_the_node_is_restarted() {
    let folder = folder();
    let mut network = running(&folder);
    let mut stage = Stage::open(network.clone()).unwrap();
    stage.begin(&kill([2, 3]), None).await.unwrap();
    let mut left = |started: &str| {
        network.start(started).unwrap();
        stage.forget_returned().unwrap();
        stage.staged().iter().map(|staged| staged.now.to_string()).collect::<Vec<_>>()
    };
    assert_eq!(left("n0"), ["n2, n3 killed"], "it ran all the time");
    assert_eq!(left("n2"), ["n3 killed"]);
    assert_eq!(left("n3"), Vec::<String>::new());
    network.down().await.unwrap();
}
