//! The hardware model for performance prediction and overload: CPU time, bandwidth and inter-region latency. In all other runs,
//! computation takes no virtual time.

use crate::world::{NodeEvent, ReplicaEvent};
use std::fmt;
use std::time::Duration;
use witan_replica::Message;

/// One-way latencies in milliseconds: half the round-trip times measured in 2017 between one provider's data centres in
/// Virginia, Oregon, Frankfurt, Tokyo and Sydney.
const DISTANCES_MS: [[u64; REGIONS]; REGIONS] = [
    [0, 44, 44, 73, 115],
    [44, 0, 80, 45, 81],
    [44, 80, 0, 118, 162],
    [73, 45, 118, 0, 52],
    [115, 81, 162, 52, 0],
];
/// Number of regions in the latency model.
pub const REGIONS: usize = 5;
/// Transmission time per byte, in nanoseconds (1 Gbit/s).
const BYTE_NS: u64 = 8;
/// The CPU counts as overloaded when work takes this many times its own CPU time, as in the real node.
const OVERLOAD_FACTOR: u64 = 3;

/// CPU costs, in nanoseconds on one core.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Costs {
    /// Cost of a 256-byte transaction on each node of its group: verification, execution, state tree hashing and
    /// writing.
    pub transaction: u64,
    /// Cost of a message at each end: sending or receiving, signing or verifying, and handling.
    pub message: u64,
}

/// The simulated hardware of a network.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Hardware {
    /// Number of machines. Nodes are assigned to them round-robin.
    pub machines: usize,
    /// CPU cores per machine.
    pub cores: u64,
    /// Number of regions, at most [`REGIONS`]. Machines are assigned to them round-robin.
    pub regions: usize,
    /// CPU costs on these machines.
    pub costs: Costs,
}

impl fmt::Display for Hardware {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Hardware { machines, cores, regions, costs: Costs { transaction, message } } = self;
        write!(f, "--machines {machines} --cores {cores} --regions {regions}")?;
        write!(f, " --transaction-us {} --message-us {}", transaction / 1_000, message / 1_000)
    }
}

/// A unit of CPU work.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Work {
    ns: u64,
    /// Whether it takes priority over transaction processing.
    is_urgent: bool,
}

/// The state of one machine. All times are in nanoseconds.
#[derive(Clone, Copy, Debug, Default)]
struct Machine {
    /// End of the queued urgent work; `busy_until` is the end of all queued work.
    urgent_until: u64,
    busy_until: u64,
    /// End of the queued transmissions on the uplink.
    uplink_until: u64,
    /// Time of the last CPU overload, and how long transactions waited for the CPU then.
    overload: Option<(u64, u64)>,
    used: Usage,
}

/// A machine's resource use since the counters were reset.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    /// CPU time over all cores.
    pub(crate) cpu_ns: u64,
    /// Bytes sent to other machines.
    pub(crate) sent: u64,
}

/// All machines of a run; empty if there is no hardware model.
#[derive(Debug, Default)]
pub(crate) struct Machines {
    hardware: Option<Hardware>,
    each: Vec<Machine>,
}

impl Machines {
    pub(crate) fn new(hardware: Hardware) -> Machines {
        Machines { hardware: Some(hardware), each: vec![Machine::default(); hardware.machines.max(1)] }
    }

    /// Charges a node's CPU for an event and returns the delay until it is processed, in microseconds.
    pub(crate) fn charge(&mut self, now_us: u64, at: usize, event: &NodeEvent) -> u64 {
        let Some(Hardware { costs, .. }) = self.hardware else { return 0 };
        let Some(work) = costs.of(event) else { return 0 };
        self.take(now_us, at, work)
    }

    /// Charges a node's CPU for urgent work and returns the delay until it is done, in microseconds.
    pub(crate) fn occupy(&mut self, now_us: u64, at: usize, ns: u64) -> u64 {
        self.take(now_us, at, Work { ns, is_urgent: true })
    }

    fn take(&mut self, now_us: u64, at: usize, Work { ns: alone, is_urgent }: Work) -> u64 {
        let Some(Hardware { cores, .. }) = self.hardware else { return 0 };
        let Some(machine) = self.machine(at) else { return 0 };
        // Work is assumed to spread evenly over all cores.
        let (now, ns) = (now_us.saturating_mul(1_000), alone / cores.max(1));
        machine.used.cpu_ns += alone;
        machine.busy_until = machine.busy_until.max(now) + ns;
        let until = if is_urgent {
            machine.urgent_until = machine.urgent_until.max(now) + ns;
            machine.urgent_until
        } else {
            machine.busy_until
        };
        let takes = until - now;
        if !is_urgent && takes >= OVERLOAD_FACTOR * alone {
            machine.overload = Some((now, takes));
        }
        takes / 1_000
    }

    /// Charges the sender for a message and returns its CPU, transmission and propagation delay in microseconds. The
    /// caller adds the random delay.
    pub(crate) fn carry(&mut self, now_us: u64, (from, to): (usize, usize), bytes: usize) -> u64 {
        let Some(Hardware { costs, machines, regions, .. }) = self.hardware else { return 0 };
        let handled = self.take(now_us, from, Work { ns: costs.message, is_urgent: true });
        if from % machines.max(1) == to % machines.max(1) {
            return handled;
        }
        let Some(machine) = self.machine(from) else { return 0 };
        let (now, bytes) = (now_us.saturating_mul(1_000), bytes as u64);
        machine.used.sent += bytes;
        machine.uplink_until = machine.uplink_until.max(now + handled * 1_000) + bytes * BYTE_NS;
        let (left, region) =
            (machine.uplink_until - now, |at: usize| at % machines.max(1) % regions.clamp(1, REGIONS));
        let distance = DISTANCES_MS.get(region(from)).and_then(|row| row.get(region(to)));
        left / 1_000 + distance.copied().unwrap_or(0) * 1_000
    }

    /// Returns how long transactions waited for a node's CPU, if it was overloaded within the past `last_us`.
    pub(crate) fn shortage(&mut self, now_us: u64, at: usize, last_us: u64) -> Option<Duration> {
        let since = now_us.saturating_sub(last_us).saturating_mul(1_000);
        let (_, waited) = self.machine(at)?.overload.filter(|(moment, _)| *moment >= since)?;
        Some(Duration::from_nanos(waited))
    }

    /// Returns and resets each machine's resource counters.
    pub(crate) fn used(&mut self) -> Vec<Usage> {
        self.each.iter_mut().map(|machine| std::mem::take(&mut machine.used)).collect()
    }

    fn machine(&mut self, at: usize) -> Option<&mut Machine> {
        let machines = self.each.len().max(1);
        self.each.get_mut(at % machines)
    }
}

impl Costs {
    /// Returns an event's CPU cost to the node that receives it.
    fn of(&self, event: &NodeEvent) -> Option<Work> {
        let transactions = |bytes: usize| self.transaction * bytes as u64 / 256;
        match event {
            NodeEvent::Message(packet) if Message::brings_transactions(&packet.bytes) => {
                Some(Work { ns: self.message + transactions(packet.bytes.len()), is_urgent: false })
            }
            NodeEvent::Message(_) => Some(Work { ns: self.message, is_urgent: true }),
            NodeEvent::Replica(_, ReplicaEvent::LoadVerified { count, .. }) => {
                Some(Work { ns: self.transaction * count, is_urgent: false })
            }
            NodeEvent::Replica(..)
            | NodeEvent::PeerChanged(_)
            | NodeEvent::Disk(_)
            | NodeEvent::Sync(_)
            | NodeEvent::Signer(_)
            | NodeEvent::Verified(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const COSTS: Costs = Costs { transaction: 0, message: 10_000 };

    fn machines(machines: usize, cores: u64, regions: usize) -> Machines {
        Machines::new(Hardware { machines, cores, regions, costs: COSTS })
    }

    #[test]
    fn urgent_work_bypasses_the_cpu_queue() {
        let mut machines = machines(1, 2, 1);
        let [slow, urgent] = [false, true].map(|is_urgent| Work { ns: 400_000, is_urgent });
        assert_eq!([slow, slow].map(|work| machines.take(0, 0, work)), [200, 400], "two cores share it");
        assert_eq!(machines.take(0, 0, urgent), 200, "votes pass transactions");
        assert_eq!([slow, slow].map(|work| machines.take(0, 0, work)), [800, 1_000], "which wait for votes");
        assert_eq!(machines.shortage(0, 0, 0), None);
        assert_eq!(machines.take(0, 0, slow), 1_200, "three times as long as alone");
        assert_eq!(machines.shortage(0, 0, 0), Some(Duration::from_micros(1_200)));
        assert_eq!(machines.shortage(50, 0, 10), None, "that was earlier");
        assert_eq!(machines.take(10_000, 0, slow), 200, "idle since");
        assert_eq!(machines.used().first().map(|used| used.cpu_ns), Some(2_800_000));
    }

    #[test]
    fn message_delay_includes_bandwidth_and_distance() {
        let mut machines = machines(2, 1, 2);
        assert_eq!(machines.carry(0, (0, 2), 1_000_000), 10, "within a machine");
        assert_eq!(machines.carry(0, (0, 1), 1_000_000), 20 + 8_000 + 44_000);
        assert_eq!(machines.carry(0, (0, 1), 0), 20 + 8_000 + 44_000, "behind the other");
        assert_eq!(machines.used().iter().map(|used| used.sent).collect::<Vec<_>>(), [1_000_000, 0]);
    }

    #[test]
    fn distances_are_symmetric() {
        for (from, row) in DISTANCES_MS.iter().enumerate() {
            for (to, distance) in row.iter().enumerate() {
                assert_eq!(DISTANCES_MS.get(to).and_then(|row| row.get(from)), Some(distance));
                assert_eq!(*distance == 0, from == to);
            }
        }
    }
}
