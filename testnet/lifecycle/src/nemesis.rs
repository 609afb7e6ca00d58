//! Faults of nodes and applications. Each heals after a few seconds.

use crate::Fallible;
use crate::cluster::SIGNED_NODES;
use crate::run::{Deck, Run, pick};
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use std::time::Duration;
use tokio::time::sleep;
use witan_checks::faults::{Fault, Who};
use witan_localnet::faults::stage::Stage;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Kind {
    Kill,
    Pause,
    Isolate,
    /// Cuts off two nodes, which halts some groups.
    Partition,
    SlowClock,
    PauseApplication,
    KillSigner,
}

pub(crate) const KINDS: [Kind; 7] = [
    Kind::Kill,
    Kind::Pause,
    Kind::Isolate,
    Kind::Partition,
    Kind::SlowClock,
    Kind::PauseApplication,
    Kind::KillSigner,
];

pub(crate) struct Nemesis<'a> {
    run: &'a Run<'a>,
    rng: StdRng,
    kinds: Deck<Kind>,
}

impl<'a> Nemesis<'a> {
    pub(crate) fn new(run: &'a Run<'a>) -> Nemesis<'a> {
        Nemesis { run, rng: run.rng("nemesis"), kinds: Deck::new(&KINDS) }
    }

    /// Injects the next fault after a random part of `within`, and heals it.
    pub(crate) async fn strike(&mut self, within: Duration) -> Fallible {
        let Run { cluster, history, applications, .. } = self.run;
        sleep(within.mul_f64(self.rng.random())).await;
        let (kind, began_us) = (self.kinds.draw(&mut self.rng)?, history.now_us());
        let lasts = Duration::from_millis(self.rng.random_range(2000..8000));
        let (network, known) = (cluster.network()?, cluster.nodes());
        let is_target = |name: &str| {
            known.iter().any(|it| it.name == name) && !(matches!(kind, Kind::Kill) && self.run.spares(name))
        };
        let indexed = (0..).zip(network.node_names()).filter(|(_, name)| is_target(name));
        let mut targets: Vec<Who> = indexed.map(|(index, _)| Who::Node(index)).collect();
        targets.shuffle(&mut self.rng);
        let nodes = targets.iter().take(1).copied().collect();
        let fault = match kind {
            Kind::Kill => Fault::Kill { nodes },
            Kind::Pause => Fault::Pause { nodes },
            Kind::Isolate => Fault::Isolate { nodes },
            Kind::Partition => {
                Fault::Partition { sides: vec![targets.split_off(2), targets], one_way: false }
            }
            Kind::SlowClock => Fault::Clock { nodes, offset_ms: -4000 },
            Kind::KillSigner => {
                let [name, _] = SIGNED_NODES;
                cluster.require_running()?;
                network.kill_signer(name).await?;
                sleep(lasts).await;
                cluster.network()?.start_signer(name)?;
                return history.step(format!("{kind:?}"), format!("of {name} for {lasts:.1?}"), began_us);
            }
            Kind::PauseApplication => {
                let application = pick(applications.iter(), &mut self.rng)?;
                application.pause(lasts).await?;
                return history.step(
                    format!("{kind:?}"),
                    format!("{} for {lasts:.1?}", application.name),
                    began_us,
                );
            }
        };
        cluster.require_running()?;
        let mut stage = Stage::open(network)?;
        let id = stage.begin(&fault, Some(lasts)).await?;
        sleep(lasts).await;
        stage.end(id).await?;
        history.step(format!("{kind:?}"), format!("{fault} for {lasts:.1?}"), began_us)
    }
}
