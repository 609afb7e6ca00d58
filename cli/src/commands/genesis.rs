//! `witan genesis`: builds a genesis file step by step, and checks one.

use crate::context::Context;
use crate::error::CliError;
use crate::files;
use crate::support::arguments::parameters_with;
use crate::support::arguments::setting;
use crate::support::clock::unix_ms;
use crate::support::identity::Identity;
use crate::support::signing::find_account;
use crate::support::text::plural;
use serde_json::json;
use std::path::{Path, PathBuf};
use witan_input::Document;
use witan_ledger::configuration::check_validator_name;
use witan_node::genesis_file::{DEVNET, MAX_GENESIS_BYTES, OPEN_NETWORK};
use witan_planner::unworkable;
use witan_types::genesis::{GenesisBalance, GenesisError, GenesisGroup, MAX_GROUPS, Parameters};
use witan_types::{EngineKind, Genesis, GroupId, Operators};

const EXAMPLE: &str = "\
Example:
  witan genesis new acme --shards 2 --permissioned
  witan genesis add-validator v0.json v1.json v2.json v3.json
  witan genesis add-account witan1... --balance 1000000 --operator
  witan genesis check genesis.json

Each party sends the identity.json that `witan init` wrote. Every edit changes the chain ID, so distribute the file only
when it is complete.";

/// Create and check a genesis file.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand, Debug)]
enum What {
    /// Start a genesis file without validators or accounts
    #[command(after_help = "Example:\n  witan genesis new acme --shards 2 --permissioned")]
    New(New),
    /// Add validators, or the followers of a permissioned network
    #[command(after_help = "Example:\n  witan genesis add-validator v0.json v1.json")]
    AddValidator {
        /// The identity.json of each node; one without a validator key becomes a follower
        #[arg(required = true, value_name = "FILE")]
        identities: Vec<PathBuf>,
        #[command(flatten)]
        file: Draft,
    },
    /// Give an account a balance, make it an operator, or both
    #[command(after_help = "Example:\n  witan genesis add-account witan1... --balance 1000000 --operator")]
    AddAccount(AddAccount),
    /// Report every problem of a genesis file, and print its chain ID
    #[command(after_help = "Example:\n  witan genesis check genesis.json")]
    Check {
        /// Genesis file
        #[arg(default_value = "genesis.json")]
        file: PathBuf,
    },
}

#[derive(clap::Args, Debug)]
struct Draft {
    /// Genesis file
    #[arg(long, value_name = "FILE", default_value = "genesis.json")]
    genesis: PathBuf,
}

#[derive(clap::Args, Debug)]
struct New {
    /// Name of the network
    #[arg(value_name = "NAME")]
    network: String,
    /// Consensus engine of every group: hotstuff, pbft, or with --permissioned raft, paxos or primary-backup
    #[arg(long, short, default_value = "hotstuff")]
    engine: EngineKind,
    /// Number of shards, besides the root group
    #[arg(long, short, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..MAX_GROUPS as i64))]
    shards: u32,
    /// Admit only validators and listed followers; otherwise anyone can copy all data over P2P. Cannot be changed later
    #[arg(long)]
    permissioned: bool,
    /// Set a consensus parameter, such as blockTimeMs=100; repeatable. Timeouts that are not set grow with the block time
    #[arg(long = "set", value_name = "NAME=VALUE", value_parser = setting)]
    parameters: Vec<(String, String)>,
    #[command(flatten)]
    file: Draft,
}

#[derive(clap::Args, Debug)]
#[command(group = clap::ArgGroup::new("purpose").required(true).multiple(true))]
struct AddAccount {
    /// Address or key file of the account
    account: String,
    /// Its initial balance
    #[arg(long, value_name = "AMOUNT", group = "purpose")]
    balance: Option<u128>,
    /// Let it approve changes to the network
    #[arg(long, group = "purpose")]
    operator: bool,
    /// Approvals that a change needs [default: a majority of the operators]
    #[arg(long, value_name = "N", requires = "operator")]
    threshold: Option<u16>,
    #[command(flatten)]
    file: Draft,
}

/// Runs a command of `witan genesis`.
///
/// # Errors
/// If the result would be invalid. The file is then unchanged.
pub(crate) fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let (path, genesis) = match args.what {
        What::New(new) => {
            let genesis = new.build()?;
            files::create(&new.file.genesis, &render(&genesis)?, 0o644)?;
            (new.file.genesis, genesis)
        }
        What::AddValidator { identities, file } => {
            file.edit(|genesis| identities.iter().try_for_each(|path| add_node(genesis, path)))?
        }
        What::AddAccount(add) => add.file.edit(|genesis| add.apply(genesis, context))?,
        What::Check { file } => return check(&file, context),
    };
    context.output.warn_all(genesis.devnet.then_some(DEVNET).as_slice());
    context.output.warn_all(&unworkable(&genesis.parameters));
    let summary = summary(&genesis);
    context.output.result(&json!({ "file": path, "genesis": genesis }), || {
        format!("Wrote {}: {summary}.", path.display())
    });
    Ok(())
}

impl New {
    /// The given parameters. The others suit the block time, unless that contradicts a given one.
    fn parameters(&self) -> Result<Parameters, String> {
        let assignments: Vec<String> =
            self.parameters.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let plain = parameters_with(&Parameters::default(), &assignments)?;
        let scaled = parameters_with(&Parameters::for_block_time(plain.block_time_ms), &assignments)?;
        let short_reads = Parameters { read_timeout_ms: plain.read_timeout_ms, ..scaled };
        Ok([scaled, short_reads].into_iter().find(|it| it.check().is_ok()).unwrap_or(plain))
    }

    fn build(&self) -> Result<Genesis, CliError> {
        Ok(Genesis {
            name: self.network.clone(),
            time_ms: unix_ms(),
            devnet: false,
            permissioned: self.permissioned,
            validators: Vec::new(),
            followers: Vec::new(),
            operators: Operators::default(),
            groups: (0..=self.shards).map(|id| GenesisGroup::of_all(GroupId(id), self.engine)).collect(),
            balances: Vec::new(),
            parameters: self.parameters().map_err(CliError::Usage)?,
        })
    }
}

impl Draft {
    fn edit(
        &self,
        change: impl FnOnce(&mut Genesis) -> Result<(), CliError>,
    ) -> Result<(PathBuf, Genesis), CliError> {
        if self.genesis.with_file_name("data").join("ledger").exists() {
            return Err(CliError::failed(format!(
                "nothing was changed: {} belongs to a node that has run. See `witan validator` and `witan chain`",
                self.genesis.display()
            )));
        }
        let mut genesis: Genesis = Document::read(&self.genesis, MAX_GENESIS_BYTES)
            .and_then(|it| it.json())
            .map_err(CliError::failed)?;
        change(&mut genesis)?;
        files::replace(&self.genesis, &render(&genesis)?)?;
        Ok((self.genesis.clone(), genesis))
    }
}

/// Returns the text of a genesis that breaks no rule, except that it may lack validators.
fn render(genesis: &Genesis) -> Result<String, CliError> {
    let broken =
        genesis.broken_rules().filter(|(_, error)| !matches!(error, GenesisError::ValidatorCount(0)));
    let broken: Vec<String> = broken.map(|(_, error)| error.to_string()).collect();
    if !broken.is_empty() {
        return Err(CliError::failed(format!("nothing was changed: {}", broken.join("; "))));
    }
    serde_json::to_string_pretty(genesis).map(|text| text + "\n").map_err(CliError::failed)
}

fn add_node(genesis: &mut Genesis, path: &Path) -> Result<(), CliError> {
    let identity = Identity::read(path)?;
    match identity.validator() {
        Some(new) if genesis.validators.iter().any(|other| other.name == new.name) => {
            return Err(CliError::failed(format!(
                "nothing was changed: {} names the validator {:?}, which is already listed",
                path.display(),
                new.name
            )));
        }
        Some(new) => {
            check_validator_name(&new.name)
                .map_err(|why| CliError::failed(format!("nothing was changed: {}: {why}", path.display())))?;
            genesis.validators.push(new);
        }
        None => genesis.followers.push(identity.node()),
    }
    Ok(())
}

impl AddAccount {
    fn apply(&self, genesis: &mut Genesis, context: &Context) -> Result<(), CliError> {
        let account = find_account(&self.account, "account ", context)?;
        genesis.balances.extend(self.balance.map(|balance| GenesisBalance { account, balance }));
        if self.operator {
            let Operators { accounts, threshold } = &mut genesis.operators;
            accounts.push(account);
            let majority = u16::try_from(accounts.len() / 2 + 1).unwrap_or(u16::MAX);
            *threshold = self.threshold.unwrap_or(majority.max(*threshold));
        }
        Ok(())
    }
}

fn summary(genesis: &Genesis) -> String {
    let Operators { accounts, threshold } = &genesis.operators;
    let threshold = if accounts.is_empty() { String::new() } else { format!(" (threshold {threshold})") };
    format!(
        "{}, {}, {}, {}{threshold}",
        plural(genesis.validators.len(), "validator"),
        plural(genesis.groups.len().saturating_sub(1), "shard"),
        plural(genesis.balances.len(), "funded account"),
        plural(accounts.len(), "operator")
    )
}

fn check(path: &Path, context: &Context) -> Result<(), CliError> {
    let file = witan_node::genesis_file::GenesisFile::read(path).map_err(CliError::failed)?;
    let genesis = &file.genesis;
    let warnings: Vec<String> = file.warning().into_iter().chain(warnings(genesis)).collect();
    let chain = genesis.chain().to_string();
    context.output.result(&json!({ "valid": true, "chain": chain, "warnings": warnings }), || {
        let warnings: String = warnings
            .iter()
            .map(|warning| crate::output::lines([format!("warning: {warning}")]) + "\n")
            .collect();
        format!("{warnings}{} is valid: {}.\nChain {chain}", path.display(), summary(genesis))
    });
    Ok(())
}

/// The choices that are valid but probably unwanted.
fn warnings(genesis: &Genesis) -> Vec<String> {
    let is_fragile =
        |group: &&GenesisGroup| genesis.committee(group.id).is_some_and(|it| it.max_faulty() == 0);
    let fragile: Vec<String> =
        genesis.groups.iter().filter(is_fragile).map(|group| group.id.to_string()).collect();
    let mut names: Vec<&str> = genesis.validators.iter().map(|validator| validator.name.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    let tolerance = format!(
        "no fault tolerance (groups: {}): BFT engines need 4 members to survive one failure, and Raft 3",
        fragile.join(", ")
    );
    let open = format!("{OPEN_NETWORK}. To close it, set \"permissioned\": true before the chain starts");
    let all = [
        (genesis.operators.is_empty(), "no operators: every change will need the keys of all validators"),
        (!fragile.is_empty(), tolerance.as_str()),
        (
            names.len() < genesis.validators.len(),
            "several validators share a name, by which commands select them",
        ),
        (genesis.devnet, DEVNET),
        (!genesis.permissioned, open.as_str()),
    ];
    let choices = all.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.to_owned());
    choices.chain(unworkable(&genesis.parameters).iter().map(ToString::to_string)).collect()
}
