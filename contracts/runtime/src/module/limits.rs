//! The limits on modules. They are consensus rules, and all are below those of wasmi.

use crate::error::ModuleError;
use wasmparser::Payload;
use witan_types::contract::MAX_CODE_BYTES;

/// The maximum number of open frames.
pub(crate) const MAX_CALL_DEPTH: i32 = 256;

#[derive(Clone, Copy)]
pub(crate) struct Limit {
    what: &'static str,
    pub(crate) max: u64,
    remedy: &'static str,
}

impl Limit {
    const fn new(max: u64, what: &'static str, remedy: &'static str) -> Limit {
        Limit { what, max, remedy }
    }

    pub(super) fn check(&self, found: impl TryInto<u64>) -> Result<(), ModuleError> {
        let (Limit { what, max, remedy }, found) = (*self, found.try_into().unwrap_or(u64::MAX));
        if found > max { Err(ModuleError::Limit { what, found, limit: max, remedy }) } else { Ok(()) }
    }
}

const SHRINK: &str =
    "make a release build that is optimized for size, with LTO and without debug information";
const SPLIT: &str = "split that function";

pub(super) const CODE: Limit = Limit::new(MAX_CODE_BYTES as u64, "bytes", SHRINK);
pub(super) const PAGES: Limit =
    Limit::new(64, "pages of initial memory", "use less static data or stack, as with -zstack-size=32768");
pub(super) const TABLE: Limit = Limit::new(4_096, "table elements", SHRINK);
pub(super) const PARAMETERS: Limit = Limit::new(32, "parameters in one function", "pass a pointer instead");
pub(super) const RESULTS: Limit = Limit::new(8, "results in one function", "pass a pointer instead");
pub(super) const FRAME: Limit = Limit::new(1_024, "locals and operands in one function", SPLIT);
pub(super) const NESTING: Limit = Limit::new(1_024, "nested blocks in one function", SPLIT);
const TYPES: Limit = Limit::new(512, "function types", SHRINK);
const IMPORTS: Limit = Limit::new(32, "imports", "import each function of witan1 once, and nothing else");
const FUNCTIONS: Limit = Limit::new(4_096, "functions", SHRINK);
const TABLES: Limit = Limit::new(1, "tables", "build without reference types");
const GLOBALS: Limit = Limit::new(512, "globals", SHRINK);
const EXPORTS: Limit = Limit::new(256, "exports", "export only the memory and the methods");
const SEGMENTS: Limit = Limit::new(4_096, "segments", SHRINK);

/// Checks the number of items that a section declares.
pub(super) fn check_count(payload: &Payload<'_>) -> Result<(), ModuleError> {
    match payload {
        Payload::TypeSection(section) => TYPES.check(section.count()),
        Payload::ImportSection(section) => IMPORTS.check(section.count()),
        Payload::FunctionSection(section) => FUNCTIONS.check(section.count()),
        Payload::TableSection(section) => TABLES.check(section.count()),
        Payload::GlobalSection(section) => GLOBALS.check(section.count()),
        Payload::ExportSection(section) => EXPORTS.check(section.count()),
        Payload::ElementSection(section) => SEGMENTS.check(section.count()),
        Payload::DataSection(section) => SEGMENTS.check(section.count()),
        _ => Ok(()),
    }
}
