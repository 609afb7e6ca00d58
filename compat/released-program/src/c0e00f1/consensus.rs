//! `witan-consensus`.

use witan_consensus::engine::Setup;
use witan_consensus::kit::{Cluster, Subject, Weather, fixtures};
use witan_consensus::paxos::Paxos;
use witan_consensus::primary_backup::PrimaryBackup;
use witan_types::{Committee, Scheme};

built!(Weather { lost_once_in: u64, twice_once_in: u64, delay_ms: u64, crash_once_in: u64, disk_ms: u64 });

signatures! {
    Subject::<Paxos>::obeys_the_laws => fn(&Subject<Paxos>, usize, u64);
    Subject::<Paxos>::survives_faults => fn(&Subject<Paxos>, usize, u64, usize);
    Cluster::<Paxos>::new => fn(&Subject<Paxos>, usize, u64, Weather) -> Cluster<Paxos>;
    Cluster::<Paxos>::run => fn(&mut Cluster<Paxos>, usize) -> bool;
    fixtures::committee::<PrimaryBackup> => fn(usize, Scheme) -> Committee;
    fixtures::setup::<PrimaryBackup> => fn(usize, usize, Scheme, u64) -> Setup;
}
