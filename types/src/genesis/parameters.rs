//! The consensus parameters, which all validators share.

use crate::block::MAX_PAYLOAD_BYTES;
use borsh::{BorshDeserialize, BorshSerialize};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The upper bound, in milliseconds, of the view timeout and of a cross-shard transaction's prepare timeout.
const LONGEST_TIMEOUT_MS: u64 = 3_600_000;
/// The view timeout must span several blocks, or a slow block rate would look like a failed leader.
const BLOCKS_PER_TIMEOUT: u64 = 4;
/// The maximum transaction lifetime is chosen to span at least this many view timeouts. Clients use at most half of
/// that lifetime, which still outlasts several failed leaders.
const TIMEOUTS_PER_LIFETIME: u64 = 16;

/// Parameters shared by all validators.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Parameters {
    /// The minimum interval between blocks, in milliseconds.
    pub block_time_ms: u64,
    /// The interval at which an idle group produces an empty block, in milliseconds. These blocks are due at multiples
    /// of the interval.
    pub idle_interval_ms: u64,
    /// The initial view timeout, in milliseconds.
    pub base_timeout_ms: u64,
    /// The maximum view timeout, in milliseconds.
    pub max_timeout_ms: u64,
    /// The maximum time between block time and a transaction's expiry, in milliseconds.
    pub max_tx_lifetime_ms: u64,
    /// The maximum lead of a block's time over a voter's clock, in milliseconds.
    pub max_drift_ms: u64,
    /// The maximum total size of a block's transactions, in bytes. Transactions in a batch that the block references by
    /// digest count at half their size.
    pub max_block_bytes: u64,
    /// The time after which a cross-shard transaction is aborted if a participant has not voted, in milliseconds of the
    /// coordinator's block time.
    pub prepare_timeout_ms: u64,
    /// The prepare timeout for read-only transactions, in milliseconds.
    pub read_timeout_ms: u64,
}

impl Default for Parameters {
    fn default() -> Self {
        Parameters {
            block_time_ms: 0,
            idle_interval_ms: 60_000,
            base_timeout_ms: 1_000,
            max_timeout_ms: 30_000,
            max_tx_lifetime_ms: 120_000,
            max_drift_ms: 500,
            max_block_bytes: 512 * 1024,
            prepare_timeout_ms: 5_000,
            read_timeout_ms: 1_000,
        }
    }
}

impl Parameters {
    /// The default parameters with this block time, and with timeouts lengthened to suit it. A block time of up to 250
    /// ms leaves all other defaults unchanged.
    pub fn for_block_time(block_time_ms: u64) -> Parameters {
        let usual = Parameters::default();
        let base_timeout_ms =
            block_time_ms.saturating_mul(BLOCKS_PER_TIMEOUT).clamp(usual.base_timeout_ms, LONGEST_TIMEOUT_MS);
        let paced = Parameters { block_time_ms, base_timeout_ms, ..usual };
        Parameters {
            max_timeout_ms: usual.max_timeout_ms.max(base_timeout_ms),
            max_tx_lifetime_ms: usual.max_tx_lifetime_ms.max(base_timeout_ms * TIMEOUTS_PER_LIFETIME),
            prepare_timeout_ms: paced.scale_ms(usual.prepare_timeout_ms).min(LONGEST_TIMEOUT_MS),
            read_timeout_ms: paced.scale_ms(usual.read_timeout_ms),
            ..paced
        }
    }

    /// Adapts a `wait` chosen for the default parameters to a slower network: multiplies it by
    /// `max(1, base_timeout_ms / default base_timeout_ms)`.
    ///
    /// Callers may use the genesis parameters even after a configuration change. The base timeout never changes, and
    /// the block time can never exceed half of it.
    pub fn scale(&self, wait: Duration) -> Duration {
        Duration::from_millis(self.scale_ms(u64::try_from(wait.as_millis()).unwrap_or(u64::MAX)))
    }

    /// Like [`Parameters::scale`], but takes and returns milliseconds. The formula must never change, because block
    /// execution uses it to compute the deadlines for moving hash slots between shards.
    pub fn scale_ms(&self, wait_ms: u64) -> u64 {
        (wait_ms.saturating_mul(self.base_timeout_ms) / Parameters::default().base_timeout_ms).max(wait_ms)
    }

    /// The lifetime in milliseconds for a new transaction: `usual_ms` [scaled](Parameters::scale), and capped at
    /// `max_tx_lifetime_ms / 2`. The cap leaves room for a client whose clock is ahead of the network's.
    pub fn lifetime_ms(&self, usual_ms: u64) -> u64 {
        self.scale_ms(usual_ms).min(self.max_tx_lifetime_ms / 2)
    }

    /// Like [`Parameters::lifetime_ms`], but takes and returns a `Duration`.
    pub fn lifetime(&self, usual: Duration) -> Duration {
        self.scale(usual).min(Duration::from_millis(self.max_tx_lifetime_ms / 2))
    }

    /// Validates the parameters.
    ///
    /// # Errors
    /// A description of the first violated rule.
    pub fn check(&self) -> Result<(), &'static str> {
        self.broken_rules().next().map_or(Ok(()), Err)
    }

    /// Describes every rule that the parameters violate.
    pub(super) fn broken_rules(&self) -> impl Iterator<Item = &'static str> {
        let rules = [
            (self.base_timeout_ms >= 10, "baseTimeoutMs must be at least 10"),
            (self.max_timeout_ms >= self.base_timeout_ms, "maxTimeoutMs must be at least baseTimeoutMs"),
            (self.max_timeout_ms <= LONGEST_TIMEOUT_MS, "maxTimeoutMs must be at most 3600000"),
            (self.idle_interval_ms >= 100, "idleIntervalMs must be at least 100"),
            (
                self.block_time_ms <= self.base_timeout_ms / 2,
                "blockTimeMs must be at most half of baseTimeoutMs",
            ),
            (self.max_tx_lifetime_ms >= 1_000, "maxTxLifetimeMs must be at least 1000"),
            (
                (10..=LONGEST_TIMEOUT_MS).contains(&self.prepare_timeout_ms),
                "prepareTimeoutMs must be 10 to 3600000",
            ),
            (
                (10..=self.prepare_timeout_ms).contains(&self.read_timeout_ms),
                "readTimeoutMs must be 10 to prepareTimeoutMs",
            ),
            (
                (256 * 1024..=MAX_PAYLOAD_BYTES as u64 / 2).contains(&self.max_block_bytes),
                "maxBlockBytes must be 262144 to 1048576",
            ),
        ];
        rules.into_iter().filter(|(holds, _)| !holds).map(|(_, rule)| rule)
    }

    /// Validates these parameters as a replacement for the current ones, `now`.
    ///
    /// # Errors
    /// A description of the violated rule. The view timeouts, transaction lifetime and clock drift limit can't change,
    /// because all members of an epoch must use the same values.
    pub fn check_change(&self, now: &Parameters) -> Result<(), String> {
        self.check().map_err(str::to_owned)?;
        let immutable = [
            ("baseTimeoutMs", self.base_timeout_ms, now.base_timeout_ms),
            ("maxTimeoutMs", self.max_timeout_ms, now.max_timeout_ms),
            ("maxTxLifetimeMs", self.max_tx_lifetime_ms, now.max_tx_lifetime_ms),
            ("maxDriftMs", self.max_drift_ms, now.max_drift_ms),
        ];
        match immutable.iter().find(|(_, wanted, held)| wanted != held) {
            Some((name, _, held)) => Err(format!("{name} is {held} and can't change during an epoch")),
            None => Ok(()),
        }
    }
}
