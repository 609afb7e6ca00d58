//! The command line that repeats a run.

use super::plan::Plan;
use super::{Attacks, Epochs, Scenario, Signatures};
use std::fmt;
use witan_types::Scheme;

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Scenario { seed, nodes, engine, attacks, .. } = self;
        if let Some(file) = self.file() {
            return write!(f, "witan sim run {file} --seed {seed}");
        } else if self.shape().is_some() {
            write!(f, "witan sim run --shapes --seed {seed}")?;
            return self.write_signatures(f);
        }
        let prospect = if let Plan::Prospect(prospect) = self.inner_plan() { Some(prospect) } else { None };
        let verb = if prospect.is_some() { "predict" } else { "run" };
        write!(f, "witan sim {verb} -n {nodes} --engine {engine}")?;
        if self.shards != 1 {
            write!(f, " --shards {}", self.shards)?;
        }
        let others = self.other_engines();
        if !others.is_empty() {
            let others = others.iter().map(|(group, engine)| format!("{group}={engine}"));
            write!(f, " --group-engines {}", others.collect::<Vec<_>>().join(","))?;
        }
        if self.epochs() == Some(Epochs::Failover) {
            // The engine implies it.
        } else if self.recovers() {
            f.write_str(" --recover")?;
        } else if self.reshards() {
            f.write_str(" --reshard")?;
        } else if self.has_moves() {
            f.write_str(" --moves")?;
        } else if self.has_epochs() {
            f.write_str(" --epochs")?;
        } else if self.root {
            f.write_str(" --root")?;
        }
        if self.prunes() {
            f.write_str(" --prune")?;
        }
        if self.has_contracts() {
            f.write_str(" --contracts")?;
        } else if self.reads() {
            f.write_str(" --reads")?;
        }
        if self.has_three_phase() {
            f.write_str(" --three-phase")?;
        }
        if self.has_signers() {
            f.write_str(" --signers")?;
        }
        if !self.members.is_empty() && prospect.is_none() {
            let name = |index: &u16| format!("n{index}");
            let names = |places: &Vec<u16>| places.iter().map(name).collect::<Vec<_>>().join("+");
            let groups = self.members.iter().map(|(group, places)| format!("{group}={}", names(places)));
            write!(f, " --group-nodes {}", groups.collect::<Vec<_>>().join(","))?;
        }
        write!(f, " --seed {seed}")?;
        if let Some(prospect) = prospect {
            return write!(f, " {prospect}");
        }
        match attacks {
            Attacks::None => {}
            Attacks::Drawn => f.write_str(" --byzantine")?,
            Attacks::All(attack) => write!(f, " --byzantine={attack}")?,
        }
        self.write_signatures(f)
    }
}

impl Scenario {
    fn write_signatures(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.scheme {
            scheme if scheme == Signatures::Mixed.of(self.seed) => Ok(()),
            Scheme::Ed25519 => f.write_str(" --signatures real"),
            Scheme::StandIn => f.write_str(" --signatures stand-in"),
        }
    }
}
