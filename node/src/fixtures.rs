//! Known answers for the node's own wire formats, one `name hex` a line. The lines are append-only, and
//! `WITAN_WRITE_VECTORS=1` adds new ones.

#[path = "../../types/tests/append_only/mod.rs"]
mod append_only;

use std::fmt::Debug;
use std::path::Path;
use witan_types::Wire;

pub(crate) fn line<T: Wire + PartialEq + Debug>(name: &str, value: &T) -> String {
    let bytes = value.encode();
    assert_eq!(T::decode(&bytes).as_ref(), Ok(value));
    format!("{name} {}\n", hex::encode(bytes))
}

/// Compares the lines with a file in `node/vectors`.
pub(crate) fn check(file: &str, lines: &[String]) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("vectors").join(file);
    append_only::check(&path, &lines.concat(), append_only::Layout::CasePerLine);
}
