//! Reads a module from a file, and validates it as nodes do.

use crate::context::Context;
use crate::error::CliError;
use serde_json::json;
use std::io::Read as _;
use std::path::Path;
use witan_ledger::contracts::Program;
use witan_types::contract::MAX_CODE_BYTES;
use witan_types::sha256;

/// Far above the limit of a module, so that the error for a debug build has its true size.
const MAX_FILE_BYTES: u64 = 64 * 1024 * 1024;

/// Returns the code of a valid contract, and its compiled form.
pub(super) fn read(path: &Path) -> Result<(Vec<u8>, Program), CliError> {
    let mut code = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(MAX_FILE_BYTES).read_to_end(&mut code))
        .map_err(|error| CliError::failed(format!("cannot read {}: {error}", path.display())))?;
    let program = Program::compile(&code)
        .map_err(|error| CliError::failed(format!("{} is not a valid contract: {error}", path.display())))?;
    Ok((code, program))
}

pub(super) fn check(path: &Path, context: &Context) -> Result<(), CliError> {
    let (code, program) = read(path)?;
    let (methods, hash): (Vec<&str>, _) = (program.methods().collect(), sha256(&[&code]));
    let document = json!({
        "valid": true,
        "codeHash": hash.to_string(),
        "codeBytes": code.len(),
        "instanceFuel": program.instance_fuel(),
        "methods": methods,
    });
    context.output.result(&document, || {
        format!(
            "{} is a valid contract\ncode hash  {hash}\ncode size  {} of at most {MAX_CODE_BYTES} bytes\n\
             base fuel  {} for each call\nmethods    {}",
            path.display(),
            code.len(),
            program.instance_fuel(),
            list(&methods)
        )
    });
    Ok(())
}

pub(super) fn list(methods: &[&str]) -> String {
    if methods.is_empty() { "(none)".to_owned() } else { methods.join(", ") }
}
