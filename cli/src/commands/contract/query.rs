//! `witan contract query`: runs a read-only method on a node that hosts the contract.

use super::values::{self, Input, Type};
use crate::context::Context;
use crate::error::CliError;
use crate::support::arguments::parse_at;
use crate::support::contact::Contact;
use crate::support::outcome::{advise_on_failed_call, describe_failed_call};
use crate::support::signing::find_account;
use crate::support::text;
use crate::support::views::{place, warn_if_out_of_touch};
use witan_rpc::At;
use witan_types::Account;

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    /// Address of the contract
    address: Account,
    /// Name of the method
    method: String,
    #[command(flatten)]
    input: Input,
    /// Decode the output as these comma-separated types
    #[arg(long, value_delimiter = ',', value_name = "TYPES")]
    returns: Vec<Type>,
    /// Account that the contract sees as the signer: an address, index or key file. Nothing is signed [default: 32 zero bytes]
    #[arg(long, value_name = "ACCOUNT")]
    from: Option<String>,
    /// Block to read at: latest, sealed or a height
    #[arg(long, default_value = "latest", value_name = "HEIGHT", value_parser = parse_at)]
    at: At,
    /// Read the input and print the output as hex
    #[arg(long)]
    hex: bool,
}

/// Prints only the output on stdout, so that scripts can use it.
pub(super) async fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    let input = args.input.bytes(args.hex, context)?;
    let signer = args.from.as_deref().map(|from| find_account(from, "--from ", context)).transpose()?;
    let view = Contact::find(context)?
        .ask(async |node| node.query_contract(args.address, &args.method, &input, signer, args.at).await)
        .await?;
    warn_if_out_of_touch(view.out_of_touch, context);
    let mut document = serde_json::to_value(&view).map_err(CliError::failed)?;
    if let Some(failed) = &view.failed_call {
        if !context.output.is_json() {
            let (cause, advice) = (describe_failed_call(failed), advise_on_failed_call(failed));
            return Err(CliError::failed(format!("the query failed: {cause}{advice}")));
        }
        context.output.result(&document, String::new);
        return Err(CliError::Exit(1));
    }
    let output = view.output.as_deref().unwrap_or_default();
    let mut shown = text::whole(output, args.hex);
    if !args.returns.is_empty() {
        let value = values::decode(&args.returns, output);
        let value = value.map_err(|why| CliError::failed(format!("the output {why}")))?;
        shown = values::show(&value);
        if let Some(object) = document.as_object_mut() {
            object.insert("value".into(), value);
        }
    }
    if !context.output.is_json() {
        context.output.note(&format!("used {} fuel, {}", view.fuel_used.unwrap_or(0), place(&view.at)));
    }
    context.output.value(&document, shown);
    Ok(())
}
