//! `witan chain`: blocks, seals and the configuration.

mod access;
pub(super) mod acl;
mod changes;
mod configuration;
mod evidence;
mod light;
mod recover;
mod repair;
mod spares;

use crate::context::Context;
use crate::error::CliError;
use crate::files::write_document;
use crate::output::Table;
use crate::support::clock::date;
use crate::support::contact::Contact;
use crate::support::epoch_proofs::EpochProofs;
use crate::support::follow;
use crate::support::names::Names;
use crate::support::remote::{failed, with_encoding, write_readable};
use serde_json::Value;
use std::path::PathBuf;
use witan_proofs::{epochs_of, fetch_checkpoint};
use witan_rpc::{
    At, BlockTransactions, BlockView, Client, ClientError, Encoding, EpochView, Order, SealView,
    TransactionDetail,
};
use witan_types::{Epoch, GroupId, Height};

const EXAMPLE: &str = "\
Example:
  witan chain blocks --limit 5
  witan chain blocks --follow
  witan chain block --at 12 --prove --json | witan verify - --genesis genesis.json
  witan chain seal --at sealed
  witan chain light --group 2 --json | witan verify -
  witan chain epoch --group 2 --prove --json | witan verify -
  witan chain config
  witan chain set-engine --group 1 pbft

Each consensus group has its own chain. The root group (0) holds the configuration; the others are shards.";

/// Blocks in a page of a list.
const PAGE: u32 = 200;

/// Show blocks, seals and epochs, and change the chain configuration.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    #[command(subcommand)]
    what: What,
    /// Group; 0 is the root group
    #[arg(long, global = true, default_value_t = 1)]
    group: u32,
}

#[derive(clap::Subcommand, Debug)]
enum What {
    /// Show one block
    #[command(after_help = "Example:\n  witan chain block --at 12 --prove --json | witan verify -")]
    Block {
        /// Block to show: latest, sealed (the newest sealed block) or a height
        #[arg(long, default_value = "latest", value_parser = parse_at)]
        at: At,
        /// Level of detail for the block's transactions
        #[arg(long, default_value = "ids")]
        txs: Detail,
        /// Include all transactions and the seal, for `witan verify`; latest then means sealed
        #[arg(long)]
        prove: bool,
        /// Also write the result to this file, as JSON
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// Show a light block: a block with its seal and without its payload, for `witan verify`
    #[command(after_help = "Example:\n  witan chain light --group 2 --json | witan verify -")]
    Light {
        /// Block to show: sealed (the newest sealed block) or a height
        #[arg(long, default_value = "sealed", value_parser = parse_at)]
        at: At,
        /// Also write the result to this file, as JSON
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// Show a group's members, engine and quorum in an epoch
    #[command(after_help = "Example:\n  witan chain epoch --group 2 --prove --json | witan verify -")]
    Epoch {
        /// Epoch number, starting at 1 [default: the latest]
        #[arg(long, value_name = "NUMBER")]
        epoch: Option<u64>,
        /// Include a proof for `witan verify`
        #[arg(long)]
        prove: bool,
        /// Also write the result to this file, as JSON
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// List blocks, newest first, or follow new ones
    #[command(after_help = "Example:\n  witan chain blocks --follow")]
    Blocks {
        /// Height to start at; the list descends from it, and --follow ascends
        #[arg(long, visible_alias = "at", value_name = "HEIGHT")]
        from: Option<Height>,
        /// Print new blocks until Ctrl-C; with --json, one document per line
        #[arg(long, conflicts_with = "limit")]
        follow: bool,
        /// Maximum number of blocks to list
        #[arg(long, default_value_t = 20)]
        limit: usize,
    },
    /// Show the chain's parameters, its operators and their pending approvals
    #[command(after_help = "Example:\n  witan chain config")]
    Config,
    /// List the evidence of validator misbehaviour that this node has recorded, in all groups
    #[command(after_help = "Example:\n  witan chain evidence")]
    Evidence,
    /// Show a block's seal: a quorum's signatures on its execution result
    #[command(after_help = "Example:\n  witan chain seal --at sealed")]
    Seal {
        /// Block to show: sealed (the newest sealed block) or a height
        #[arg(long, default_value = "sealed", value_parser = parse_at)]
        at: At,
        /// Also write the result to this file, as JSON
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    #[command(flatten)]
    Change(changes::What),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Detail {
    None,
    Ids,
    Full,
}

impl From<Detail> for TransactionDetail {
    fn from(detail: Detail) -> TransactionDetail {
        match detail {
            Detail::None => TransactionDetail::None,
            Detail::Ids => TransactionDetail::Ids,
            Detail::Full => TransactionDetail::Full,
        }
    }
}

fn parse_at(text: &str) -> Result<At, String> {
    text.parse().map_err(|why| format!("{text:?}: {why}"))
}

/// Asks and prints.
///
/// # Errors
/// If the node has no answer.
pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let group = GroupId(args.group);
    if let What::Change(change) = args.what {
        return changes::run(change, group, context).await;
    }
    let contact = Contact::find(context)?;
    let provable = async |document: Value, epochs: Vec<(GroupId, Epoch)>| {
        EpochProofs::fetch(contact.node(), epochs).await.map(|proofs| proofs.attach(document))
    };
    let names = &mut Names::new(&contact, group, context);
    match args.what {
        What::Change(_) => Ok(()),
        What::Block { at, prove: true, out, .. } => {
            let at = if at == At::Latest { At::Sealed } else { at };
            let (document, text) = proved_block(&contact, group, at, names).await?;
            finish(&document, text, out, context)
        }
        What::Block { at, txs, prove: false, out } => {
            let mut block = contact.ask(async |node| node.block(group, at, txs.into()).await).await?;
            let encoding = write_readable(&mut block, false);
            finish(&with_encoding(&block, encoding)?, describe(&block, names).await, out, context)
        }
        What::Config => {
            let configuration = contact.node().configuration().await.map_err(failed)?;
            let document = serde_json::to_value(&configuration).map_err(CliError::failed)?;
            // Older nodes have no actions, and no method that names their validators.
            let validators = match configuration.pending_actions().next().is_none() {
                true => Vec::new(),
                false => contact.node().membership().await.map_err(failed)?.validators,
            };
            finish(&document, configuration::describe(&configuration, &validators), None, context)
        }
        What::Light { at, out } => {
            let block = contact.ask(async |node| node.light_block(group, at).await).await?;
            let document = serde_json::to_value(&block).map_err(CliError::failed)?;
            let document = provable(document, vec![(group, block.epoch)]).await?;
            finish(&document, light::describe_block(&block, names).await, out, context)
        }
        What::Epoch { epoch, prove, out } => {
            let epoch =
                contact.ask(async |node| fetch_epoch(node, group, epoch.map(Epoch), prove).await).await?;
            let document = serde_json::to_value(&epoch).map_err(CliError::failed)?;
            let document = provable(document, epochs_of(epoch.proof.as_ref())).await?;
            finish(&document, light::describe_epoch(&epoch), out, context)
        }
        What::Blocks { from, follow: true, .. } => follow::blocks(group, from, context).await,
        What::Blocks { from, limit, follow: false } => blocks(&contact, group, from, limit, context).await,
        What::Evidence => {
            let page = evidence::fetch(contact.node()).await?;
            let document = serde_json::to_value(&page).map_err(CliError::failed)?;
            let document =
                provable(document, page.items.iter().map(|it| (it.group, it.epoch)).collect()).await?;
            finish(&document, evidence::describe(&page), None, context)
        }
        What::Seal { at, out } => {
            let height = sealed_height(&contact, group, at).await?;
            let seal = contact.ask(async |node| node.seal(group, height).await).await?;
            let document = serde_json::to_value(&seal).map_err(CliError::failed)?;
            let document = provable(document, vec![(group, seal.epoch)]).await?;
            finish(&document, describe_seal(&seal, names).await, out, context)
        }
    }
}

async fn fetch_epoch(
    node: &Client,
    group: GroupId,
    epoch: Option<Epoch>,
    prove: bool,
) -> Result<EpochView, ClientError> {
    if group == GroupId::ROOT && !prove {
        fetch_checkpoint(node, epoch).await
    } else {
        node.epoch(group, epoch, prove).await
    }
}

fn finish(document: &Value, text: String, out: Option<PathBuf>, context: &Context) -> Result<(), CliError> {
    if let Some(path) = out {
        write_document(&path, document)?;
    }
    context.output.result(document, || text);
    Ok(())
}

/// The height of the block that is meant, of those that have a seal.
async fn sealed_height(contact: &Contact, group: GroupId, at: At) -> Result<Height, CliError> {
    match at {
        At::Height(height) => Ok(height),
        At::Latest | At::Sealed => {
            let sealed = async |node: &Client| node.block(group, At::Sealed, TransactionDetail::None).await;
            Ok(contact.ask(sealed).await?.height)
        }
    }
}

/// A block with all its transactions and its seal: the document that `witan verify` takes.
async fn proved_block(
    contact: &Contact,
    group: GroupId,
    at: At,
    names: &mut Names<'_>,
) -> Result<(Value, String), CliError> {
    let block = contact.ask(async |node| node.block(group, at, TransactionDetail::Full).await).await?;
    let seal = contact.ask(async |node| node.seal(group, block.height).await).await?;
    let epochs = EpochProofs::fetch(contact.node(), vec![(group, block.epoch)]).await?;
    let mut document = epochs.attach(with_encoding(&block, Encoding::Hex)?);
    if let Some(object) = document.as_object_mut() {
        object.insert("seal".into(), serde_json::to_value(&seal).map_err(CliError::failed)?);
    }
    Ok((document, format!("{}\n{}", describe(&block, names).await, describe_seal(&seal, names).await)))
}

async fn blocks(
    contact: &Contact,
    group: GroupId,
    from: Option<Height>,
    limit: usize,
    context: &Context,
) -> Result<(), CliError> {
    let mut items: Vec<BlockView> = Vec::new();
    let mut cursor = None;
    while items.len() < limit {
        let next = u32::try_from(limit - items.len()).unwrap_or(PAGE).min(PAGE);
        let page = async |node: &Client| node.blocks(group, from, Order::Desc, next, cursor.clone()).await;
        let page = contact.ask(page).await?;
        items.extend(page.items);
        cursor = page.next_cursor;
        if cursor.is_none() {
            break;
        }
    }
    let document = serde_json::json!({ "items": items, "nextCursor": cursor });
    let mut names = Names::new(contact, group, context);
    let mut table = Table::new(["HEIGHT", "BLOCK", "PROPOSER", "TXS", "SEALED", "TIME"]);
    for block in &items {
        let sealed = if block.sealed { "yes" } else { "no" };
        table.row([
            block.height.to_string(),
            block.block_id.to_string(),
            names.of(block.epoch, &[block.proposer]).await,
            block.tx_count.to_string(),
            sealed.to_owned(),
            date(block.time_ms),
        ]);
    }
    context.output.result(&document, || table.to_string());
    Ok(())
}

async fn describe(block: &BlockView, names: &mut Names<'_>) -> String {
    let root = block.state_root.map_or("not stored".to_owned(), |root| root.to_string());
    let sealed = if block.sealed { "sealed" } else { "not sealed yet" };
    let mut text = format!(
        "block {} of group {}, {sealed}\nid          {}\nparent      {}\nproposer    {}, tag {}, epoch {}\n\
         time        {}\nstate root  {root}\ntransactions {}",
        block.height,
        block.group,
        block.block_id,
        block.parent,
        names.of(block.epoch, &[block.proposer]).await,
        block.tag,
        block.epoch,
        date(block.time_ms),
        block.tx_count
    );
    let ids: Vec<String> = match &block.txs {
        None => Vec::new(),
        Some(BlockTransactions::Ids(ids)) => ids.iter().map(|id| id.0.to_string()).collect(),
        Some(BlockTransactions::Full(all)) => {
            all.iter().map(|full| full.transaction.id().to_string()).collect()
        }
    };
    for id in ids {
        text += &format!("\n  {id}");
    }
    text
}

async fn describe_seal(seal: &SealView, names: &mut Names<'_>) -> String {
    format!(
        "seal of block {} of group {}, signed by {}\nblock       {}\nstate root  {}",
        seal.height,
        seal.group,
        names.of(seal.epoch, &seal.signers).await,
        seal.block_id,
        seal.state_root
    )
}
