//! `witan tx force`: writes on a devnet what only its owner could.

use super::value;
use crate::context::Context;
use crate::error::CliError;
use crate::support::contact::Contact;
use crate::support::signing::find_account;
use crate::support::{contracts, text};
use witan_rpc::At;
use witan_types::force::ForcedValue;
use witan_types::{Account, Key, Op};

pub(super) const USAGE: &str = "witan tx force [OPTIONS] <KEY> <VALUE>
       witan tx force [OPTIONS] --contract <ADDRESS> --admin <ACCOUNT>";

pub(super) const EXAMPLE: &str = "\
Example:
  witan tx force @witan1.../name alice
  witan tx force --contract witan1... --admin 0    Then rehearse `witan contract upgrade`

Only development account 0 of a local network may force writes. They ignore owners and grants. A key that starts
with @ must be under an account's full address or in a contract's storage, and must not be a balance.";

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    /// Key to set: any account's, or one in a contract's storage
    #[arg(required = true)]
    key: Option<String>,
    #[command(flatten)]
    value: value::Source,
    /// Instead of a key, change this contract's admin
    #[arg(long, value_name = "ADDRESS", requires = "admin", conflicts_with_all = ["key", "value", "value_file"])]
    contract: Option<Account>,
    /// The new admin: an address, development account index or key file
    #[arg(long, value_name = "ACCOUNT", requires = "contract", conflicts_with = "key")]
    admin: Option<String>,
}

impl Args {
    pub(super) async fn op(&self, contact: &Contact, hex: bool, context: &Context) -> Result<Op, CliError> {
        if let (Some(contract), Some(admin)) = (self.contract, &self.admin) {
            let admin = Some(find_account(admin, "--admin ", context)?);
            let view = contracts::find(contact, contract, At::Latest).await?;
            let code = contracts::read_code(contact, &view, At::Latest).await?;
            return Ok(Op::ForceContract { contract, code, admin });
        }
        let key = text::bytes(self.key.as_deref().unwrap_or_default(), hex).map_err(CliError::Usage)?;
        let key = Key(key);
        if key
            .owner()
            .and_then(|owner| owner.parse().ok())
            .is_some_and(|owner| key == Key::balance_of(&owner))
        {
            return Err(CliError::Usage("a balance cannot be forced: use `witan tx transfer`".into()));
        }
        Ok(Op::Force { key, value: ForcedValue::Bytes(self.value.read(hex)?) })
    }
}
