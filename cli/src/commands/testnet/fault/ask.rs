//! Faults as the command line names them.

use witan_testnet::faults::{DiskTrouble, Fault, Line, Span, Who, percent};
use witan_testnet::sim::Attack;
use witan_types::GroupId;

const BYZANTINE_EXAMPLE: &str = "\
Example:
  witan testnet fault byzantine n1 equivocate --for 20s

Behaviours:
  mute          Send no messages
  equivocate    Send conflicting proposals and votes to different nodes
  delay         Hold messages back, often beyond a timeout
  withhold      Send proposals to only some nodes
  replay        Resend old messages
  corrupt       Alter the bytes of outgoing messages
  mislead-sync  Give false status and data to nodes that are catching up
  false-shares  Sign wrong execution results";

/// What to break.
#[derive(clap::Subcommand, Debug, Clone)]
pub(super) enum Ask {
    /// Kill nodes with SIGKILL; they restart when the fault ends
    #[command(
        after_help = "Example:\n  witan testnet fault kill n3 --for 20s\n  witan testnet fault kill leader --for 20s"
    )]
    Kill {
        /// Nodes to kill; `leader` is the current leader of group 1, `leader:2` that of group 2
        #[arg(required = true, value_name = "NODE")]
        nodes: Vec<Who>,
    },
    /// Freeze nodes without killing them
    #[command(after_help = "Example:\n  witan testnet fault pause n1 --for 10s")]
    Pause {
        /// Nodes to pause
        #[arg(required = true, value_name = "NODE")]
        nodes: Vec<Who>,
    },
    /// Partition the network into sides that cannot reach each other
    #[command(
        after_help = "Example:\n  witan testnet fault partition n0,n1 n2,n3 --for 20s\n  witan testnet fault partition n0 n1,n2,n3 --one-way"
    )]
    Partition {
        /// Two or more comma-separated lists of nodes; unlisted nodes still reach every side
        #[arg(required = true, num_args = 2.., value_name = "NODE,..")]
        sides: Vec<Side>,
        /// Drop only messages sent by the first side; it still receives from the others
        #[arg(long)]
        one_way: bool,
    },
    /// Cut nodes off from all other nodes
    #[command(after_help = "Example:\n  witan testnet fault isolate n3 --for 20s")]
    Isolate {
        /// Nodes to isolate
        #[arg(required = true, value_name = "NODE")]
        nodes: Vec<Who>,
    },
    /// Degrade links between nodes: delay, loss, duplication, reordering, bandwidth
    #[command(
        after_help = "Example:\n  witan testnet fault link --from n0 --to n1,n2 --delay 40ms --jitter 5ms --loss 1%\n  witan testnet fault link --from leader --delay 3s --for 30s\n\n\
        The fault affects direct messages, requests and responses, but not gossip."
    )]
    Link(LinkArgs),
    /// Run a second copy of a validator with the same key and identity
    #[command(after_help = "Example:\n  witan testnet fault twin n3 --audience n0 --for 20s")]
    Twin {
        /// Validator to duplicate
        #[arg(value_name = "NODE")]
        node: Who,
        /// Nodes that see only the copy; the rest see the original [default: first half of the others]
        #[arg(long, value_name = "NODE,..", value_delimiter = ',')]
        audience: Vec<Who>,
    },
    /// Make a validator behave in a Byzantine way
    #[command(after_help = BYZANTINE_EXAMPLE)]
    Byzantine {
        /// Validator that misbehaves
        #[arg(value_name = "NODE")]
        node: Who,
        /// One of the behaviours listed below
        #[arg(value_name = "BEHAVIOUR", value_parser = lie)]
        behaviour: Attack,
    },
    /// Skew the wall clocks of nodes
    #[command(
        after_help = "Example:\n  witan testnet fault clock n1 --ahead 400ms --for 20s\n  witan testnet fault clock n1 n2 --behind 2s"
    )]
    Clock {
        /// Nodes whose clocks to skew
        #[arg(required = true, value_name = "NODE")]
        nodes: Vec<Who>,
        /// Set the clocks ahead by this much
        #[arg(long, value_name = "TIME", required_unless_present = "behind", conflicts_with = "behind")]
        ahead: Option<Span>,
        /// Set the clocks back by this much
        #[arg(long, value_name = "TIME")]
        behind: Option<Span>,
    },
    /// Simulate a slow disk, a full disk or failing fsync calls
    #[command(
        after_help = "Example:\n  witan testnet fault disk n2 --slow 50ms --for 20s\n  witan testnet fault disk n2 --full --for 20s"
    )]
    Disk(DiskArgs),
    /// Block two-phase commit messages (prepares, votes, decisions) from one group to another
    #[command(after_help = "Example:\n  witan testnet fault two-phase --from 1 --to 2 --for 20s")]
    TwoPhase {
        /// Sending group
        #[arg(long, value_name = "GROUP")]
        from: u32,
        /// Receiving group
        #[arg(long, value_name = "GROUP")]
        to: u32,
    },
}

/// One side of a partition.
#[derive(Debug, Clone)]
pub(super) struct Side(Vec<Who>);

impl std::str::FromStr for Side {
    type Err = String;

    fn from_str(text: &str) -> Result<Side, String> {
        text.split(',').map(str::parse).collect::<Result<_, _>>().map(Side)
    }
}

/// What lines do.
#[derive(clap::Args, Debug, Clone)]
pub(super) struct LinkArgs {
    /// Sending nodes; `leader` tracks the leader as it changes
    #[arg(long, required = true, value_name = "NODE,..", value_delimiter = ',')]
    from: Vec<Who>,
    /// Receiving nodes [default: all]
    #[arg(long, value_name = "NODE,..", value_delimiter = ',')]
    to: Vec<Who>,
    /// Delay added to every message
    #[arg(long, value_name = "TIME", default_value = "0s")]
    delay: Span,
    /// Maximum random delay added on top of --delay
    #[arg(long, value_name = "TIME", default_value = "0s")]
    jitter: Span,
    /// Percentage of messages to drop, such as 1%
    #[arg(long, value_name = "PERCENT", default_value = "0", value_parser = percent)]
    loss: u8,
    /// Percentage of messages to deliver twice
    #[arg(long, value_name = "PERCENT", default_value = "0", value_parser = percent)]
    duplicate: u8,
    /// Percentage of messages to deliver out of order
    #[arg(long, value_name = "PERCENT", default_value = "0", value_parser = percent)]
    reorder: u8,
    /// Bandwidth limit per link, in kilobytes per second; 0 is unlimited
    #[arg(long, value_name = "KB", default_value_t = 0)]
    bandwidth: u32,
}

/// What is wrong with disks.
#[derive(clap::Args, Debug, Clone)]
pub(super) struct DiskArgs {
    /// Nodes whose disks are affected
    #[arg(required = true, value_name = "NODE")]
    nodes: Vec<Who>,
    #[command(flatten)]
    trouble: Trouble,
}

#[derive(clap::Args, Debug, Clone)]
#[group(required = true, multiple = false)]
struct Trouble {
    /// Add this delay to every fsync
    #[arg(long, value_name = "TIME")]
    slow: Option<Span>,
    /// Simulate a full disk; the node exits rather than lose a write
    #[arg(long)]
    full: bool,
    /// Make fsync fail; the node exits rather than act on data that is not durable
    #[arg(long)]
    fail_sync: bool,
}

fn lie(text: &str) -> Result<Attack, String> {
    match text.parse()? {
        Attack::Twin => Err("twin is a separate fault: use `witan testnet fault twin`".into()),
        Attack::Forget => {
            Err("available only in the simulator: use `witan sim run --byzantine=forget`".into())
        }
        Attack::WithholdBatches => {
            Err("available only in the simulator: use `witan sim run --byzantine=withhold-batches`".into())
        }
        Attack::SlowLeader => {
            Err("available only in the simulator: use `witan sim run --byzantine=slow-leader`".into())
        }
        attack => Ok(attack),
    }
}

impl Ask {
    /// The fault that is asked for, on a network of these nodes.
    ///
    /// # Errors
    /// If it makes no sense.
    pub(super) fn fault(self, nodes: &[String]) -> Result<Fault, String> {
        Ok(match self {
            Ask::Kill { nodes } => Fault::Kill { nodes },
            Ask::Pause { nodes } => Fault::Pause { nodes },
            Ask::Partition { sides, one_way } => {
                Fault::Partition { sides: sides.into_iter().map(|Side(side)| side).collect(), one_way }
            }
            Ask::Isolate { nodes } => Fault::Isolate { nodes },
            Ask::Link(LinkArgs { from, to, delay, jitter, loss, duplicate, reorder, bandwidth }) => {
                Fault::Link {
                    from,
                    to,
                    line: Line {
                        delay,
                        jitter,
                        loss_percent: loss,
                        duplicate_percent: duplicate,
                        reorder_percent: reorder,
                        kilobytes_per_second: bandwidth,
                    },
                }
            }
            Ask::Twin { node, audience } => {
                let audience = if audience.is_empty() { half_of_others(node, nodes) } else { audience };
                Fault::Twin { node, audience }
            }
            Ask::Byzantine { node, behaviour } => Fault::Byzantine { node, behaviour },
            Ask::Clock { nodes, ahead, behind } => Fault::Clock { nodes, offset_ms: offset(ahead, behind)? },
            Ask::Disk(DiskArgs { nodes, trouble }) => {
                let trouble = match trouble {
                    Trouble { slow: Some(delay), .. } => DiskTrouble::Slow(delay),
                    Trouble { full: true, .. } => DiskTrouble::Full,
                    Trouble { .. } => DiskTrouble::FailSync,
                };
                Fault::Disk { nodes, trouble }
            }
            Ask::TwoPhase { from, to } => Fault::TwoPhase { from: GroupId(from), to: GroupId(to) },
        })
    }
}

fn offset(ahead: Option<Span>, behind: Option<Span>) -> Result<i64, String> {
    let millis = |span: Span| i64::try_from(span.0.as_millis()).map_err(|_| format!("{span} is too long"));
    match (ahead, behind) {
        (Some(ahead), _) => millis(ahead),
        (None, Some(behind)) => Ok(-millis(behind)?),
        (None, None) => Err("the clock offset is missing: pass --ahead or --behind".into()),
    }
}

fn half_of_others(node: Who, nodes: &[String]) -> Vec<Who> {
    let others: Vec<Who> =
        nodes.iter().filter_map(|name| name.parse().ok()).filter(|other| *other != node).collect();
    let half = others.len().div_ceil(2);
    others.into_iter().take(half).collect()
}
