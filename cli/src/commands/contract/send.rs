//! `witan contract deploy`, `call` and `upgrade`: transactions with one contract op.

use super::module;
use super::values::{self, Input, Type};
use crate::context::Context;
use crate::error::CliError;
use crate::support::signing::find_account;
use crate::support::transaction::Options;
use crate::support::transaction::draft::Draft;
use serde_json::{Map, Value, json};
use std::path::PathBuf;
use witan_rpc::TransactionResult;
use witan_rpc::encoding::write_hex;
use witan_types::contract::{MAX_FUEL, address};
use witan_types::{Account, Op};

#[derive(clap::Args, Debug)]
pub(super) struct Deploy {
    /// WebAssembly module
    file: PathBuf,
    #[command(flatten)]
    admin: Admin,
    /// Number that determines the address, together with the signer [default: random]
    #[arg(long)]
    salt: Option<u64>,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args, Debug)]
pub(super) struct Call {
    /// Address of the contract
    address: Account,
    /// Name of the method
    method: String,
    /// Amount that the signer pays to the contract
    #[arg(long, default_value_t = 0, value_name = "AMOUNT")]
    deposit: u128,
    /// Exact amount that the contract must pay to the signer [default: estimated]
    #[arg(long, value_name = "AMOUNT")]
    withdraw: Option<u128>,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args, Debug)]
pub(super) struct Upgrade {
    /// Address of the contract
    address: Account,
    /// WebAssembly module
    file: PathBuf,
    #[command(flatten)]
    admin: Admin,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args, Debug)]
struct Admin {
    /// Account that may upgrade the contract: an address, index or key file [default: the signer]
    #[arg(long, value_name = "ACCOUNT")]
    admin: Option<String>,
    /// Leave the contract without an admin, so that its code can never change
    #[arg(long = "final", conflicts_with = "admin")]
    is_final: bool,
}

#[derive(clap::Args, Debug)]
struct Common {
    #[command(flatten)]
    input: Input,
    /// Decode the output as these comma-separated types
    #[arg(long, value_delimiter = ',', value_name = "TYPES")]
    returns: Vec<Type>,
    /// Most fuel that the contract may use [default: estimated]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=MAX_FUEL))]
    fuel: Option<u64>,
    #[command(flatten)]
    options: Options,
}

impl Deploy {
    pub(super) async fn run(self, context: &Context) -> Result<(), CliError> {
        let (code, _) = module::read(&self.file)?;
        let (draft, input, fuel) = self.common.start(context).await?;
        let (signer, salt) = (draft.transaction.signer, self.salt.unwrap_or_else(rand::random));
        let op = Op::Deploy { salt, code, admin: self.admin.find(signer, context)?, input, fuel };
        self.common.send(draft, address(&signer, salt), op, context).await
    }
}

impl Call {
    pub(super) async fn run(self, context: &Context) -> Result<(), CliError> {
        let Call { address: contract, method, deposit, withdraw, common } = self;
        let (mut draft, input, fuel) = common.start(context).await?;
        draft.open_withdrawals.extend(withdraw.is_none().then_some(0));
        let op = Op::Call { contract, method, input, fuel, deposit, withdraw: withdraw.unwrap_or(0) };
        common.send(draft, contract, op, context).await
    }
}

impl Upgrade {
    pub(super) async fn run(self, context: &Context) -> Result<(), CliError> {
        let (code, _) = module::read(&self.file)?;
        let (draft, input, fuel) = self.common.start(context).await?;
        // Only the admin can sign an upgrade, so the default keeps the admin.
        let admin = self.admin.find(draft.transaction.signer, context)?;
        let op = Op::Upgrade { contract: self.address, code, admin, input, fuel };
        self.common.send(draft, self.address, op, context).await
    }
}

impl Admin {
    fn find(&self, signer: Account, context: &Context) -> Result<Option<Account>, CliError> {
        match &self.admin {
            Some(admin) => find_account(admin, "--admin ", context).map(Some),
            None => Ok((!self.is_final).then_some(signer)),
        }
    }
}

impl Common {
    /// Returns an empty transaction, the op's input, and its fuel, which is 0 if it is to be estimated.
    async fn start(&self, context: &Context) -> Result<(Draft, Vec<u8>, u64), CliError> {
        let input = self.input.bytes(self.options.hex, context)?;
        Ok((Draft::new(&self.options, context).await?, input, self.fuel.unwrap_or(0)))
    }

    async fn send(
        &self,
        mut draft: Draft,
        contract: Account,
        op: Op,
        context: &Context,
    ) -> Result<(), CliError> {
        (draft.transaction.checks, draft.transaction.ops) = (self.options.checks(context)?, vec![op]);
        let summary = |result: Option<&TransactionResult>| self.summarize(contract, result, context);
        draft.send(&self.options, &summary, context).await
    }

    /// The fields and the lines that follow the transaction's outcome.
    fn summarize(
        &self,
        contract: Account,
        result: Option<&TransactionResult>,
        context: &Context,
    ) -> (Map<String, Value>, String) {
        let mut fields = Map::from_iter([("contract".to_owned(), json!(contract.to_string()))]);
        let Some(result) = result else { return (fields, format!("\ncontract {contract}")) };
        fields.extend(result.failed_call.iter().map(|failed| ("failedCall".to_owned(), json!(failed))));
        let Some(call) = result.calls.first() else { return (fields, String::new()) };
        fields.insert("output".into(), write_hex(&call.output).into());
        fields.insert("fuelUsed".into(), call.fuel_used.into());
        if self.returns.is_empty() {
            return (fields, String::new());
        }
        match values::decode(&self.returns, &call.output) {
            Ok(value) => {
                let line = format!("\nreturned {}", values::show(&value));
                fields.insert("value".into(), value);
                (fields, line)
            }
            // An error would suggest that the call had no effect.
            Err(why) => {
                context.output.warn(format!("the output {why}"));
                (fields, String::new())
            }
        }
    }
}
