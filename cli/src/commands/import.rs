//! `witan import`: loads a file of keys and values as signed transactions, in bulk.

mod decode;
mod dialect;
mod dry_run;
mod groups;
mod input;
mod journal;
mod json;
mod lines;
mod options;
mod pipeline;
mod pool;
mod records;
mod report;
mod source;
mod survey;
mod table;

use crate::context::Context;
use crate::error::CliError;
use crate::support::remote::failed;
use crate::support::signing;
use crate::support::text::plural;
use crate::support::views::slot_map;
use dry_run::Preview;
use groups::Groups;
use input::Input;
use journal::{Basis, Binding, Journal, Opened};
use options::Options;
use pipeline::{Counts, Import, Signing};
use pool::Pool;
use report::Screen;
use serde_json::json;
use source::Source;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Instant;
use witan_types::{Account, Key};

const EXAMPLE: &str = "\
Example:
  witan import packages.jsonl.gz
  witan import stock.csv --key-column SKU --value-column Price --dry-run
  curl -s https://example.org/records.json | witan import -

A JSON record is {\"key\": \"...\", \"value\": \"...\"}; a value that is not a string is stored as its JSON text. A CSV file has
two columns, or a header that names the key and value columns. The whole file is checked first, and nothing is sent if
it is ambiguous. If a key occurs several times, its last value counts.

FILE.witan-import records the progress, so the same command resumes an interrupted import. A pipe always starts over.

Exits 0 if no row is rejected, and 1 if any is; the other rows are still loaded.";

/// The longest that a transaction of an import is good for, in milliseconds.
const LIFETIME_MS: u64 = 60_000;
/// The signer unless `--from` names another.
const DEFAULT_SIGNER: &str = "0";

/// Load keys and values from a file.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    /// File to import: CSV, JSON Lines or a JSON array, optionally gzipped; - for stdin
    file: PathBuf,
    /// Signer: a development account index or a key file
    #[arg(long, default_value = DEFAULT_SIGNER, value_name = "KEY")]
    from: String,
    #[command(flatten)]
    password: signing::PasswordFile,
    /// Ignore the progress of earlier runs and import every record again
    #[arg(long)]
    again: bool,
    /// Show the detected format, the first records and all rejections; needs no network and writes nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    options: Options,
}

impl Args {
    fn file_error(&self, error: &io::Error) -> CliError {
        let name = if self.file == Path::new("-") { Path::new("stdin") } else { &self.file };
        CliError::failed(format!("{}: {error}", name.display()))
    }
}

/// Loads the file.
///
/// # Errors
/// If a record is rejected, or not every record could be loaded or rejected.
pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let mut screen = Screen::new(context.output);
    let input = Source::open(&args.file)
        .and_then(|source| Input::inspect(source, &args.file, &args.options, |rows| screen.show_rows(rows)))
        .map_err(|error| args.file_error(&error))?;
    screen.say(&format!("reading as {}", input.dialect.describe()));
    input.survey.notes().iter().for_each(|note| screen.say(note));
    let counts = match args.dry_run {
        true => preview(&args, &input, &mut screen, context)?,
        false => load(&args, &input, &mut screen, context).await?,
    };
    if counts.read + input.survey.skipped_rows() != input.survey.rows {
        return Err(args.file_error(&io::Error::other("the file changed while it was read: import it again")));
    }
    if counts.rejected.is_empty() { Ok(()) } else { Err(CliError::Exit(1)) }
}

fn preview(args: &Args, input: &Input, screen: &mut Screen, context: &Context) -> Result<Counts, CliError> {
    let signer = match screen.pause(|| signing::find(&args.from, &args.password, context)) {
        Ok(key) => Some(Account(key.public())),
        // The default signer belongs to a local network, which a dry run does not need.
        Err(_) if args.from == DEFAULT_SIGNER => None,
        Err(error) => return Err(error),
    };
    screen.start_loading(input.survey.rows - input.survey.skipped_rows());
    let preview = input.records(signer).and_then(|records| Preview::take(records, args.options.hex, screen));
    let preview = preview.map_err(|error| args.file_error(&error))?;
    if signer.is_none() && preview.has_account_keys {
        screen.say("the owner of keys that start with @ is not checked: name the signer with --from");
    }
    screen.clear();
    if !context.output.is_json() {
        context.output.text(&preview.describe());
    }
    let extra = json!({"dryRun": true, "records": preview.to_json()});
    screen.summarize(&preview.counts, input, extra, ["if imported", "dry run: nothing was sent"]);
    Ok(preview.counts)
}

async fn load(
    args: &Args,
    input: &Input,
    screen: &mut Screen,
    context: &Context,
) -> Result<Counts, CliError> {
    let key = screen.pause(|| signing::find(&args.from, &args.password, context))?;
    let signer = Account(key.public());
    let mut pool = Pool::find(context)?;
    let genesis = pool.genesis().await.map_err(failed)?;
    let first_block = pool.first_block().await.map_err(failed)?;
    let binding = Binding {
        chain: format!("{} {first_block}", genesis.chain),
        file: input.fingerprint().map_err(|error| args.file_error(&error))?,
        signer: signer.to_string(),
    };
    let mut opened = open_journal(args, input.source.is_stream, &binding, screen)?;

    let mut records = input.records(Some(signer)).map_err(|error| args.file_error(&error))?;
    let lifetime_ms = genesis.genesis.parameters.lifetime_ms(LIFETIME_MS);
    let signing = Signing { chain: genesis.chain, key, lifetime_ms, salt: rand::random };
    // Spans mean other records under another slot map. An outdated one only makes some transactions cross shards.
    if opened.progress.basis.shards.is_empty() {
        let basis = Basis { shards: pool.shards().await.map_err(failed)?, ..Basis::default() };
        opened.journal.write_basis(basis, &mut opened.progress).map_err(CliError::failed)?;
    }
    let slots = slot_map(&opened.progress.basis.shards);
    let home = move |key: &[u8]| slots.owner(&Key(key.to_vec()));
    let groups = Groups::new(move || records.next_line(), Box::new(home));
    screen.start_loading(input.survey.rows - input.survey.skipped_rows());
    let started = Instant::now();
    let import = Import::new(groups, opened.journal, opened.progress, signing, screen);
    let counts = import.run(&mut pool).await.map_err(CliError::failed)?;
    screen.clear();

    let seconds = started.elapsed().as_secs_f64();
    #[expect(clippy::cast_precision_loss, reason = "a rate for people")]
    let rate = (counts.loaded - counts.loaded_before) as f64 / seconds.max(0.001);
    let extra = json!({
        "loadedBefore": counts.loaded_before,
        "transactions": counts.transactions,
        "seconds": (seconds * 1000.0).round() / 1000.0,
        "recordsPerSecond": rate.round(),
    });
    let loaded =
        format!("every transaction committed; an earlier run loaded {} of the records", counts.loaded_before);
    let last = format!(
        "{} in {seconds:.1} s, {rate:.0} records per second",
        plural(counts.transactions, "transaction")
    );
    screen.summarize(&counts, input, extra, [&loaded, &last]);
    Ok(counts)
}

fn open_journal(
    args: &Args,
    is_stream: bool,
    binding: &Binding,
    screen: &Screen,
) -> Result<Opened, CliError> {
    let named = if is_stream { None } else { journal_file(&args.file, screen) };
    let (file, path) =
        named.map_or_else(|| (tempfile::tempfile(), std::env::temp_dir()), |(file, path)| (Ok(file), path));
    let opened = file.and_then(|file| Journal::take(file, path.clone(), binding, args.again));
    let opened = opened.map_err(|error| CliError::failed(format!("{}: {error}", path.display())))?;
    if opened.replaced {
        screen
            .say("the journal belongs to a different network, signer, file content or format: starting over");
    }
    Ok(opened)
}

/// Opens the journal beside the file, or else in the user's state folder.
fn journal_file(input: &Path, screen: &Screen) -> Option<(File, PathBuf)> {
    let beside = Journal::path_for(input);
    let error = match Journal::open_file(&beside) {
        Ok(file) => return Some((file, beside)),
        Err(error) => error,
    };
    let fallback =
        Journal::fallback_path_for(input).and_then(|path| Some((Journal::open_file(&path).ok()?, path)));
    let consequence = match &fallback {
        Some((_, path)) => format!("using {}", path.display()),
        None => "an interrupted import will start over".to_owned(),
    };
    screen.say(&format!("can't write the journal {} ({error}): {consequence}", beside.display()));
    fallback
}

#[cfg(test)]
mod tests;
