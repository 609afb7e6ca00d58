//! `witan keys import` and `export`: Ed25519 keys as a hex seed, or in the PKCS #8 format of OpenSSL (RFC 8410).

use crate::context::Context;
use crate::error::CliError;
use crate::files;
use crate::support::keys::{KeyReport, Protection};
use ed25519_dalek::SigningKey;
use ed25519_dalek::pkcs8::spki::der::pem::LineEnding;
use ed25519_dalek::pkcs8::{DecodePrivateKey as _, EncodePrivateKey as _, KeypairBytes};
use std::path::{Path, PathBuf};
use witan_input::Document;
use witan_node::keys::{self, Access, PasswordSource};
use witan_types::{Hash, SecretKey};

const MAX_BYTES: u64 = 16 * 1024;

#[derive(clap::Args, Debug)]
pub(super) struct Import {
    /// File with a seed of 64 hex digits or an unencrypted PEM private key; - for stdin
    file: PathBuf,
    /// Key file to create; an existing file is never overwritten
    #[arg(long)]
    out: PathBuf,
    #[command(flatten)]
    protection: Protection,
}

#[derive(clap::Args, Debug)]
pub(super) struct Export {
    /// Key file
    file: PathBuf,
    /// File to create for the unencrypted key; - for stdout
    #[arg(long)]
    out: PathBuf,
    /// Format to write
    #[arg(long, default_value = "pem")]
    format: Format,
    /// Read the key's password from the first line of this file instead of prompting
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Format {
    Pem,
    Hex,
}

fn parse(text: &str) -> Option<SecretKey> {
    let (text, mut seed) = (text.trim(), [0; 32]);
    if hex::decode_to_slice(text, &mut seed).is_err() {
        // Copying from a terminal or a page pads the lines, which the strict parser rejects.
        let lines: Vec<&str> = text.lines().map(str::trim).collect();
        seed = SigningKey::from_pkcs8_pem(&lines.join("\n")).ok()?.to_bytes();
    }
    Some(SecretKey::from_seed(seed))
}

/// Reads a regular file in one of the formats of `export`. A pipe could not be read again in another format.
pub(super) fn read_exported(path: &Path) -> Option<SecretKey> {
    parse(path.is_file().then(|| Document::read(path, MAX_BYTES))?.ok()?.text())
}

pub(super) fn import(args: &Import, context: &Context) -> Result<(), CliError> {
    let document = Document::read_or_stdin(&args.file, MAX_BYTES).map_err(CliError::failed)?;
    let secret = parse(document.text()).ok_or_else(|| {
        CliError::failed(format!(
            "{} holds neither 64 hex digits nor an unencrypted Ed25519 private key in PEM format",
            args.file.display()
        ))
    })?;
    let report = KeyReport::store("imported", &args.out, &secret, args.protection.password(false)?.as_ref())?;
    report.print(context);
    Ok(())
}

pub(super) fn export(args: &Export, context: &Context) -> Result<(), CliError> {
    let access = Access::from_environment().map_err(CliError::failed)?;
    let secret = keys::load_with(&args.file, &PasswordSource::choose(args.password_file.as_deref()), access)?;
    let text = match args.format {
        Format::Hex => format!("{}\n", Hash(secret.seed())),
        // OpenSSL 3.0 cannot read the form that includes the public key.
        Format::Pem => (KeypairBytes { secret_key: secret.seed(), public_key: None })
            .to_pkcs8_pem(LineEnding::LF)
            .map_err(CliError::failed)?
            .to_string(),
    };
    if args.out.as_os_str() == "-" {
        context.output.result(&serde_json::json!({ "secret": text }), || text.clone());
        return Ok(());
    }
    files::create(&args.out, &text, 0o600)?;
    context.output.result(&serde_json::json!({ "file": args.out }), || {
        format!("Wrote the unencrypted key to {}. Delete it after use.", args.out.display())
    });
    Ok(())
}
