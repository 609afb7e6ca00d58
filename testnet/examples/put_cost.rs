//! Counts the messages, verified signatures and fsyncs of a put under each engine, in the simulator.
#![expect(clippy::print_stdout, reason = "the example prints its results")]
#![expect(clippy::cast_precision_loss, reason = "the counts are small")]

use std::time::Duration;
use witan_testnet::sim::{Costs, Hardware, Offered, Prospect, Scenario, run};
use witan_types::EngineKind;

const NETWORKS: [(EngineKind, usize); 5] = [
    (EngineKind::HotStuff, 4),
    (EngineKind::Pbft, 4),
    (EngineKind::Raft, 3),
    (EngineKind::Paxos, 3),
    (EngineKind::PrimaryBackup, 2),
];
const LOADS: [(&str, Offered); 2] = [("back to back", Offered::OneByOne), ("20 a second", Offered::Rate(20))];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!(
        "{:<15}{:<14}{:>9}{:>12}{:>12}{:>15}{:>8}",
        "ENGINE", "PUTS", "MESSAGES", "SIGNATURES", "LOG FSYNCS", "LEDGER FSYNCS", "P50 MS"
    );
    for ((engine, nodes), (load, offered)) in NETWORKS.into_iter().flat_map(|it| LOADS.map(|load| (it, load)))
    {
        let costs = Costs { transaction: 50_000, message: 50_000 };
        // With fewer cores, CPU pressure would space the blocks.
        let hardware = Hardware { machines: nodes, cores: 16, regions: 1, costs };
        let prospect = Prospect { hardware, members: None, offered, lasts: Duration::from_secs(5) };
        let report = run(&Scenario::of(1, nodes).with(engine).foretold(prospect))?;
        let work = report.work.filter(|_| report.violation.is_none()).ok_or_else(|| report.to_string())?;
        let p50 = report.prediction.as_ref().map_or(f64::NAN, |prediction| prediction.p50_ms);
        let [messages, signatures, log, ledger] =
            [work.messages, work.signatures, work.log_syncs, work.ledger_syncs]
                .map(|count| count as f64 / work.transactions as f64);
        println!(
            "{:<15}{load:<14}{messages:>9.1}{signatures:>12.1}{log:>12.1}{ledger:>15.2}{p50:>8.1}",
            engine.to_string()
        );
    }
    Ok(())
}
