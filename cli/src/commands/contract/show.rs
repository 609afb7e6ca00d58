//! `witan contract show`: a contract's descriptor, balance and methods.

use super::module;
use crate::context::Context;
use crate::error::CliError;
use crate::support::arguments::parse_at;
use crate::support::contact::Contact;
use crate::support::contracts::{find, read_code};
use crate::support::views::{place, warn_if_out_of_touch};
use serde_json::json;
use witan_ledger::contracts::Program;
use witan_rpc::{At, ContractView};
use witan_types::Account;

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    /// Address of the contract
    address: Account,
    /// Block to read at: latest, sealed or a height
    #[arg(long, default_value = "latest", value_name = "HEIGHT", value_parser = parse_at)]
    at: At,
}

pub(super) async fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    let contact = Contact::find(context)?;
    let view = find(&contact, args.address, args.at).await?;
    warn_if_out_of_touch(view.out_of_touch, context);
    // A token may cover the descriptor, but not the code.
    let program = load(&contact, &view, args.at).await;
    let program =
        program.inspect_err(|why| context.output.warn(format!("cannot list the methods: {why}"))).ok();
    let methods: Option<Vec<&str>> = program.as_ref().map(|program| program.methods().collect());
    let mut document = serde_json::to_value(&view).map_err(CliError::failed)?;
    if let Some(object) = document.as_object_mut() {
        object.insert("methods".into(), json!(methods));
    }
    let ContractView { contract, code_hash, code_bytes, admin, version, balance, events, at, .. } = &view;
    let admin = admin.map_or("none: the code is final".to_owned(), |admin| admin.to_string());
    context.output.result(&document, || {
        format!(
            "contract {contract}, {}\ncode hash  {code_hash}\ncode size  {code_bytes} bytes\nversion    {version}\n\
             admin      {admin}\nbalance    {balance}\nevents     {events}\nmethods    {}",
            place(at),
            methods.as_deref().map_or("(unknown)".to_owned(), module::list)
        )
    });
    Ok(())
}

async fn load(contact: &Contact, view: &ContractView, at: At) -> Result<Program, CliError> {
    Program::compile(&read_code(contact, view, at).await?).map_err(CliError::failed)
}
