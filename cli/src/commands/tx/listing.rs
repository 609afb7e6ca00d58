//! `witan tx list`: what an account has done, or everybody.

use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use crate::support::clock::date;
use crate::support::contact::Contact;
use crate::support::signing::find_account;
use crate::support::text::plural;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use witan_rpc::{AccountRole, ClientError, RpcError, TransactionPage};
use witan_types::{Account, GroupId};

/// Transactions on a page.
const PAGE: usize = 500;

/// Which transactions to list.
#[derive(clap::Args, Debug)]
pub(super) struct Listing {
    /// List only transactions signed by or paying this account, or calling this contract: an address, index or key file
    #[arg(long, value_name = "ACCOUNT")]
    account: Option<String>,
    /// List only transactions decided by this group [default: all groups]
    #[arg(long)]
    group: Option<u32>,
    /// Maximum number of transactions to list
    #[arg(long, default_value_t = 20)]
    limit: usize,
}

impl Listing {
    /// Lists and prints. `from` is whose key `--from` names, which says the same as an account.
    pub(super) async fn show(&self, from: Option<&str>, context: &Context) -> Result<(), CliError> {
        if self.account.is_some() && from.is_some() {
            return Err(CliError::Usage(
                "--account and --from both select the account: pass only one".into(),
            ));
        }
        let named =
            self.account.as_deref().map(|name| (name, "--account ")).or(from.map(|name| (name, "--from ")));
        let account = named.map(|(name, option)| find_account(name, option, context)).transpose()?;
        let Listed { page, more, missing } = self.all(&Contact::find(context)?, account).await?;
        for (group, nodes) in missing {
            context
                .output
                .note(&format!("the list omits group {group}: {}", RpcError::NotHosted { group, nodes }));
        }
        if !context.output.is_json() {
            let places: Vec<String> =
                page.at.iter().map(|at| format!("{} of group {}", at.height, at.group)).collect();
            let more = if more { "; raise --limit to see more" } else { "" };
            let count = plural(page.items.len(), "transaction");
            context.output.note(&format!("{count} up to block {}{more}", places.join(", ")));
        }
        let mut document = serde_json::to_value(&page).map_err(CliError::failed)?;
        if let Some(object) = document.as_object_mut() {
            object.insert("more".into(), more.into());
        }
        let shown = || if page.items.is_empty() { String::new() } else { table(&page).to_string() };
        context.output.result(&document, shown);
        Ok(())
    }

    /// What the node knows and, where no group is named, what others know of the groups that it does not host.
    async fn all(&self, contact: &Contact, account: Option<Account>) -> Result<Listed, CliError> {
        let group = self.group.map(GroupId);
        let page = self.fetch(contact, account, group).await.map_err(|error| contact.failed(error))?;
        let mut listed = Listed { more: page.next_cursor.is_some(), page, missing: Vec::new() };
        if group.is_some() {
            return Ok(listed);
        }
        let covered: BTreeSet<GroupId> = listed.page.at.iter().map(|at| at.group).collect();
        let shards = contact.ask(async |node| node.shards().await).await?;
        for group in shards.into_iter().map(|shard| shard.group).filter(|group| !covered.contains(group)) {
            match self.fetch(contact, account, Some(group)).await {
                Ok(page) => listed.add(page, self.limit),
                Err(ClientError::Rpc(RpcError::NotHosted { nodes, .. })) => {
                    listed.missing.push((group, nodes))
                }
                Err(error) => return Err(contact.failed(error)),
            }
        }
        Ok(listed)
    }

    /// The newest, page by page.
    async fn fetch(
        &self,
        contact: &Contact,
        account: Option<Account>,
        group: Option<GroupId>,
    ) -> Result<TransactionPage, ClientError> {
        let mut found = TransactionPage { items: Vec::new(), next_cursor: None, at: Vec::new() };
        loop {
            let left = self.limit.saturating_sub(found.items.len()).clamp(1, PAGE);
            let left = u32::try_from(left).unwrap_or(1);
            let cursor = found.next_cursor.take();
            let page = contact
                .answer(async |node| node.transactions(account, group, left, cursor.clone()).await)
                .await?;
            found.items.extend(page.items);
            (found.next_cursor, found.at) = (page.next_cursor, page.at);
            if found.next_cursor.is_none() || found.items.len() >= self.limit {
                // A page has one item at least.
                found.items.truncate(self.limit);
                return Ok(found);
            }
        }
    }
}

/// What was found.
struct Listed {
    page: TransactionPage,
    /// Whether there is more than the limit lets in.
    more: bool,
    /// The groups that nobody could be asked about, with the nodes that host them.
    missing: Vec<(GroupId, Vec<String>)>,
}

impl Listed {
    /// Adds what another node knows, in the order in which a node lists its own groups.
    fn add(&mut self, other: TransactionPage, limit: usize) {
        let page = &mut self.page;
        page.items.extend(other.items);
        page.items
            .sort_by_key(|item| (Reverse(item.time_ms), item.group, Reverse((item.height, item.index))));
        page.at.extend(other.at);
        self.more |= other.next_cursor.is_some() || page.items.len() > limit;
        page.items.truncate(limit);
        // A cursor goes on in the groups of one node alone.
        page.next_cursor = None;
    }
}

fn table(page: &TransactionPage) -> Table {
    let mut table = Table::new(["BLOCK", "GROUP", "TIME", "STATUS", "ROLE", "SIGNER", "TRANSACTION"]);
    for item in &page.items {
        let reason = item.reason.as_ref().map_or(String::new(), |reason| format!(": {reason}"));
        table.row([
            item.height.to_string(),
            item.group.to_string(),
            date(item.time_ms),
            format!("{}{reason}", item.status.name()),
            item.role.map_or("", AccountRole::name).to_owned(),
            item.signer.to_string(),
            item.tx_id.to_string(),
        ]);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_rpc::{ListedTransaction, TransactionState};
    use witan_types::{Hash, SecretKey, TxId};

    /// A group's list: the times of its blocks.
    fn page(group: u32, times: &[u64], next_cursor: Option<&str>) -> TransactionPage {
        let item = |time_ms: &u64| ListedTransaction {
            tx_id: TxId(Hash([0; 32])),
            status: TransactionState::Committed,
            reason: None,
            signer: Account(SecretKey::from_seed([1; 32]).public()),
            group: GroupId(group),
            height: *time_ms,
            index: 0,
            time_ms: *time_ms,
            sealed: true,
            role: None,
        };
        let next_cursor = next_cursor.map(str::to_owned);
        TransactionPage { items: times.iter().map(item).collect(), next_cursor, at: Vec::new() }
    }

    #[test]
    fn lists_of_several_nodes_are_one_with_the_newest_first() {
        let listed = |limit, next_cursor| {
            let mut listed = Listed { page: page(1, &[9, 5, 1], None), more: false, missing: Vec::new() };
            listed.add(page(2, &[7, 5], next_cursor), limit);
            let items = listed.page.items.iter().map(|item| (item.time_ms, item.group.0)).collect::<Vec<_>>();
            (items, listed.more)
        };
        assert_eq!(listed(9, None), (vec![(9, 1), (7, 2), (5, 1), (5, 2), (1, 1)], false));
        assert_eq!(listed(2, None), (vec![(9, 1), (7, 2)], true));
        assert!(listed(9, Some("more")).1);
    }
}
