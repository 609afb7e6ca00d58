use super::*;

const LOCAL: u8 = 127;

/// Opens so many silent connections from each network in turn, and counts those that remain.
async fn remaining<const N: usize>(bursts: [(u8, usize); N]) -> [usize; N] {
    let source = |network: u8| Source::of([network, 0, 0, 1].into());
    let mut set = OneShots::new(Listener::Rpc);
    for (network, count) in bursts {
        for _ in 0..count {
            set.spawn(source(network), std::future::pending()).await;
        }
    }
    bursts.map(|(network, _)| set.open.iter().filter(|open| open.source == source(network)).count())
}

#[tokio::test]
async fn a_crowd_from_one_source_displaces_only_itself() {
    assert_eq!(remaining([(1, 1), (2, 100), (LOCAL, 1)]).await, [1, MAX_CONNECTIONS - 2, 1]);
    assert_eq!(remaining([(LOCAL, 40), (1, 100)]).await, [MAX_CONNECTIONS, 1]);
}
