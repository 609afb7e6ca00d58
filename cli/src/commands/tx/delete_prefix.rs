//! `witan tx delete-prefix`.

use crate::context::Context;
use crate::error::CliError;
use crate::support::contact::Contact;
use crate::support::transaction::Options;
use crate::support::{governance, signing, text};
use serde_json::json;
use std::time::{Duration, Instant};
use witan_rpc::methods::MAX_PAGE;
use witan_rpc::server::ScanRange;
use witan_rpc::{At, ValueView};
use witan_types::Check;
use witan_types::action::{LEASES_PROTOCOL, THREE_PHASE_PROTOCOL};

pub(super) const EXAMPLE: &str = "\
Example:
  witan tx delete-prefix cache/ --dry-run    Count the keys
  witan tx delete-prefix cache/

The deletion is not atomic. Each transaction deletes at most 128 keys, under every --check, and keys that are created
meanwhile may remain. To resume after an interruption, run it again.";

const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

pub(super) async fn run(prefix: &str, options: &Options, context: &Context) -> Result<(), CliError> {
    let (prefix, checks) =
        (text::bytes(prefix, options.hex).map_err(CliError::Usage)?, options.checks(context)?);
    if prefix.is_empty() {
        return Err(CliError::Usage("the prefix is empty, which would delete every key".into()));
    }
    if options.dry_run {
        let found = count(&ScanRange::prefix(prefix), context).await?;
        context
            .output
            .result(&json!({ "found": found, "deleted": 0 }), || format!("would delete {}", keys(found)));
        return Ok(());
    }
    if checks.contains(&Check::ThreePhase) {
        governance::upgrade_local(THREE_PHASE_PROTOCOL, context).await?;
    } else if checks.iter().any(|check| matches!(check, Check::AtLeast { .. } | Check::AtMost { .. })) {
        governance::upgrade_local(LEASES_PROTOCOL, context).await?;
    }
    let writer = signing::writer(options.signer(), &options.password, context).await?;
    let (mut deleted, mut noted) = (0, Instant::now());
    let progress = |count| {
        deleted = count;
        if noted.elapsed() >= PROGRESS_INTERVAL {
            context.output.note(&format!("{} deleted so far", keys(count)));
            noted = Instant::now();
        }
    };
    if let Err(error) = writer.delete_prefix(&prefix, &checks, progress).await {
        return Err(CliError::failed(format!("stopped after {}: {error}", keys(deleted))));
    }
    context
        .output
        .result(&json!({ "found": deleted, "deleted": deleted }), || format!("deleted {}", keys(deleted)));
    Ok(())
}

fn keys(count: usize) -> String {
    text::plural(count, "key")
}

async fn count(range: &ScanRange, context: &Context) -> Result<usize, CliError> {
    let (contact, mut cursor, mut found) = (Contact::find(context)?, None, 0);
    loop {
        let page =
            contact.ask(async |node| node.scan(range, MAX_PAGE, cursor.clone(), At::Latest).await).await?;
        found += page.items.iter().filter(|item| !matches!(item.value, Some(ValueView::Balance(_)))).count();
        cursor = page.next_cursor;
        if cursor.is_none() {
            return Ok(found);
        }
    }
}
