//! `witan token`: adds, lists and revokes a node's named RPC tokens.

use crate::context::Context;
use crate::error::CliError;
use crate::output::{Output, Table};
use crate::support::config::require_home;
use crate::support::maintenance::HomeArg;
use crate::support::text;
use serde::Serialize;
use serde_json::json;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::ErrorKind;
use std::time::Duration;
use witan_node::config::Overrides;
use witan_node::home::Home;
use witan_node::tokens::{self, NamedToken, TokenList};
use witan_rpc::Encoding;
use witan_rpc::server::{Scope, Token};

const RELOAD_TIMEOUT: Duration = Duration::from_secs(10);

const EXAMPLE: &str = "\
Example:
  witan token add shop --prefix shop/ --home /var/lib/witan > shop.token
  witan token list --home /var/lib/witan
  witan token revoke shop --home /var/lib/witan

Changes need no restart. They apply to one node: copy the home's tokens.json to the others.";

const ADD_EXAMPLE: &str = "\
Example:
  witan token add shop --prefix shop/ --prefix locks/shop/ --home /var/lib/witan > shop.token
  witan token add reports --scope read --home /var/lib/witan

From its first token on, the node refuses calls that have none. Clients pass the secret with --rpc-token FILE.";

/// Add, list and revoke the RPC tokens of applications.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand, Debug)]
enum What {
    /// Create a token, and print its secret once
    #[command(after_help = ADD_EXAMPLE)]
    Add(Add),
    /// List the tokens with their scopes and prefixes
    #[command(after_help = "Example:\n  witan token list --home /var/lib/witan")]
    List(HomeArg),
    /// Remove a token, and close its WebSockets
    #[command(after_help = "Example:\n  witan token revoke shop --home /var/lib/witan")]
    Revoke {
        /// Name of the token
        #[arg(value_name = "NAME")]
        token: String,
        #[command(flatten)]
        home: HomeArg,
    },
}

#[derive(clap::Args, Debug)]
struct Add {
    /// Name of the token: letters, digits, `-`, `_` and `.`
    #[arg(value_name = "NAME")]
    token: String,
    /// What the token may do: read, submit or both
    #[arg(long, value_delimiter = ',', default_value = "read,submit", value_parser = parse_scope)]
    scope: Vec<Scope>,
    /// Limit the token to keys that start with this; repeatable [default: all keys]
    #[arg(long)]
    prefix: Vec<String>,
    /// Read the prefixes as hex
    #[arg(long)]
    hex: bool,
    #[command(flatten)]
    home: HomeArg,
}

fn parse_scope(text: &str) -> Result<Scope, &'static str> {
    serde_json::from_value(text.trim().into()).map_err(|_| "expected read, submit or read,submit")
}

/// A token in the JSON output.
#[derive(Serialize)]
struct Shown<'a> {
    name: &'a str,
    scopes: &'a BTreeSet<Scope>,
    prefixes: Option<&'a [String]>,
    encoding: Encoding,
    #[serde(skip_serializing_if = "Option::is_none")]
    secret: Option<&'a str>,
}

impl<'a> Shown<'a> {
    fn of(token: &'a NamedToken) -> Shown<'a> {
        let NamedToken { name, scopes, prefixes, encoding, .. } = token;
        Shown { name, scopes, prefixes: prefixes.as_deref(), encoding: *encoding, secret: None }
    }
}

/// Runs a command of `witan token`.
///
/// # Errors
/// If the request or the home's list is invalid, or the list cannot be written.
pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    match args.what {
        What::Add(args) => add(&args, context.output).await,
        What::List(home) => list(&home.home(), context.output),
        What::Revoke { token, home } => revoke(&token, &home.home(), context.output).await,
    }
}

async fn add(args: &Add, output: Output) -> Result<(), CliError> {
    let home = args.home.home();
    let prefixes: Result<Vec<_>, _> =
        args.prefix.iter().map(|prefix| text::bytes(prefix, args.hex)).collect();
    let prefixes = Some(prefixes.map_err(CliError::Usage)?).filter(|prefixes| !prefixes.is_empty());
    for prefix in args.prefix.iter().filter(|prefix| prefix.contains([',', '*'])) {
        output.warn(format!(
            "{prefix:?} is one literal prefix: it has no wildcards, and several need a --prefix each"
        ));
    }
    let secret = hex::encode(rand::random::<[u8; 32]>());
    let parsed = Token::parse(&secret).map_err(CliError::failed)?;
    let token =
        NamedToken::new(&args.token, &parsed, args.scope.iter().copied().collect(), prefixes.as_deref());
    let was_open = home
        .config(&Overrides::default())
        .is_ok_and(|config| matches!(tokens::check(&home, &config.rpc), Ok(false)));
    edit(&home, |list| {
        list.push(token.clone());
        Ok(())
    })?;
    apply(&home, output).await;
    output.result(&Shown { secret: Some(&secret), ..Shown::of(&token) }, || secret.clone());
    if !output.is_json() {
        output.note(&format!(
            "Added token {}. Its secret is not stored, and cannot be shown again.",
            token.name
        ));
    }
    if was_open {
        output.note("This node now refuses RPC calls without a token.");
    }
    Ok(())
}

fn list(home: &Home, output: Output) -> Result<(), CliError> {
    require_home(home)?;
    let list = TokenList::read(home)?.unwrap_or_default();
    let shown: Vec<Shown<'_>> = list.tokens().iter().map(Shown::of).collect();
    output.result(&json!({ "tokens": shown }), || {
        if shown.is_empty() {
            return "No named tokens.".into();
        }
        let mut table = Table::new(["NAME", "SCOPES", "PREFIXES"]);
        for token in &shown {
            let scopes: Vec<&str> = token.scopes.iter().map(|scope| scope.name()).collect();
            let quote = |prefix: &String| {
                if token.encoding == Encoding::Utf8 { format!("{prefix:?}") } else { prefix.clone() }
            };
            let prefixes = token.prefixes.map(|all| all.iter().map(quote).collect::<Vec<_>>().join(" "));
            table.row([token.name, scopes.join(",").as_str(), prefixes.as_deref().unwrap_or("all keys")]);
        }
        table.to_string()
    });
    Ok(())
}

async fn revoke(name: &str, home: &Home, output: Output) -> Result<(), CliError> {
    // The name is not repeated, in case it is the secret.
    let unknown = || CliError::failed("no token has this name: `witan token list` shows the names");
    edit(home, |list| list.remove(name).then_some(()).ok_or_else(unknown))?;
    apply(home, output).await;
    output
        .result(&json!({ "name": name, "revoked": true }), || format!("Revoked token {name} on this node."));
    Ok(())
}

/// Changes the list durably. The lock keeps a concurrent command from restoring a revoked token.
fn edit(home: &Home, change: impl FnOnce(&mut TokenList) -> Result<(), CliError>) -> Result<(), CliError> {
    require_home(home)?;
    let path = home.tokens_path();
    let failed =
        |error: std::io::Error| CliError::failed(format!("cannot write {}: {error}", path.display()));
    // Several homes may link to one list.
    let target = path.canonicalize().ok();
    let folder =
        File::open(target.as_ref().and_then(|file| file.parent()).unwrap_or(home.root())).map_err(failed)?;
    folder.lock().map_err(failed)?;
    let mut list = TokenList::read(home)?.unwrap_or_default();
    change(&mut list)?;
    let text = list.render().map_err(|why| CliError::failed(format!("{why}: nothing was changed")))?;
    crate::files::replace(&path, &text)?;
    folder.sync_all().map_err(failed)
}

/// Makes a running node load the list now, instead of at its next poll.
async fn apply(home: &Home, output: Output) {
    let socket = home.admin_socket();
    let call = witan_rpc::call_admin(&socket, "admin_reloadTokens", json!({}));
    let result =
        tokio::time::timeout(RELOAD_TIMEOUT, call).await.unwrap_or_else(|_| Err(ErrorKind::TimedOut.into()));
    if let Err(error) = result
        && home.require_stopped().is_err()
    {
        output.warn(format!(
            "the change is saved, but the running node did not confirm it: {error}. Check its log; releases up to \
             0.1.1 ignore named tokens"
        ));
    }
}
