//! Why a module is not a valid contract.

/// A refused module. Each message names the remedy. Receipts record only `INVALID_CODE`.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ModuleError {
    /// It does not start like a binary module.
    #[error("it is not a binary WebAssembly module: pass the .wasm file that the compiler wrote")]
    NotWasm,
    /// It ends within a section.
    #[error("it ends too early: copy or build the file again")]
    Truncated,
    /// It is malformed, or uses a proposal that the parser has disabled.
    #[error(
        "{0}: build for WebAssembly 1.0 or the compiler's default features, without SIMD, threads, exceptions or \
         tail calls"
    )]
    Invalid(String),
    /// It uses a part of the bulk memory or reference types proposals that contracts lack.
    #[error("it uses {0}, which contracts do not support: build without reference types and threads")]
    Unsupported(&'static str),
    /// It exceeds a limit.
    #[error("it has {found} {what}, above the limit of {limit}: {remedy}")]
    Limit {
        /// The things that are counted.
        what: &'static str,
        /// Their number.
        found: u64,
        /// The limit.
        limit: u64,
        /// How to stay below it.
        remedy: &'static str,
    },
    /// It imports something that the ledger does not provide.
    #[error("it imports {name:?}, but contracts may import only the functions of witan1: {remedy}")]
    UnknownImport {
        /// The module and the name, shortened.
        name: String,
        /// How to avoid the import.
        remedy: &'static str,
    },
    /// It imports a function of the ledger with another type.
    #[error("it imports witan1.{name} with the wrong type: declare {parameters} i32 parameters and {result}")]
    ImportType {
        /// The function.
        name: &'static str,
        /// Its number of parameters.
        parameters: usize,
        /// Its result, in words.
        result: &'static str,
    },
    /// It exports no memory.
    #[error("it does not export its memory: define one, and export it as \"memory\"")]
    NoMemory,
    /// An export has a name that the runtime needs.
    #[error("the name of an export starts with \"witan:\": rename it")]
    ReservedExport,
    /// `_init` or `_migrate` is not a function of type `() -> ()`.
    #[error(
        "{0} must be a function without parameters and results: use the imports input and output instead"
    )]
    HookType(&'static str),
    /// A segment does not fit its memory or table.
    #[error("a segment lies outside the initial {0}: make that larger")]
    Segment(&'static str),
    /// It needs more work to compile than its size pays for.
    #[error(
        "it is too slow to compile for its size: build it with optimizations, or use fewer and larger functions"
    )]
    TooComplex,
    /// It triggers a bug in the interpreter.
    #[error(
        "the interpreter failed to compile it: try another optimization level, and report the module as a bug"
    )]
    Untranslatable,
    /// The stored module is not the one that its descriptor names.
    #[error("it does not have the expected hash: read it again")]
    WrongHash,
}

impl From<wasmparser::BinaryReaderError> for ModuleError {
    fn from(error: wasmparser::BinaryReaderError) -> ModuleError {
        if error.message() == "unexpected end-of-file" {
            return ModuleError::Truncated;
        }
        // The message may quote a name from the module.
        let message: String = error.message().chars().take(200).flat_map(char::escape_debug).collect();
        ModuleError::Invalid(format!("{message} at byte {}", error.offset()))
    }
}
