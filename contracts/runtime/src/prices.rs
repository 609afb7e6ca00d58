//! The prices of work in fuel. They are consensus rules. One unit stands for about 3 ns, as `make bench-contracts` shows.

use wasmparser::Operator;

/// The start of a straight-line run, which pays for updating the counter.
pub(crate) const RUN: u64 = 8;
/// The entry into a function, and each of its parameters and locals.
pub(crate) const FRAME: u64 = 30;
pub(crate) const LOCAL: u64 = 1;
/// Each value that a block, a branch or a call passes.
pub(crate) const PASSED_VALUE: u64 = 2;
/// A page of memory, initial or requested.
pub(crate) const PAGE: u64 = 8_192;
/// The bytes that one unit copies or fills.
pub(crate) const BULK_BYTES: u64 = 8;

/// An instance, without its memory and its items.
pub(crate) const INSTANCE: u64 = 3_000;
/// Each function, global and segment of an instance.
pub(crate) const ITEM: u64 = 20;
/// Each import and export of an instance.
pub(crate) const NAME: u64 = 150;
/// Each slot of a table, and each entry of an element segment.
pub(crate) const ELEMENT: u64 = 4;

/// A call of an import. Each byte that it reads or returns costs one more.
pub(crate) const HOST_CALL: u64 = 100;
/// The surcharge for a get, a put or a delete.
pub(crate) const STORAGE_ACCESS: u64 = 2_000;
/// The surcharge for each byte that is stored, emitted or output.
pub(crate) const KEPT_BYTE: u64 = 20;

/// The work of compiling a function, a run, an instruction, and a local or a passed value.
pub(crate) const COMPILE_FUNCTION: u64 = 900;
pub(crate) const COMPILE_RUN: u64 = 130;
pub(crate) const COMPILE_INSTRUCTION: u64 = 25;
pub(crate) const COMPILE_VALUE: u64 = 8;

/// The fuel that a block pays for loading a module of this size, cached or not. A module that needs more work is invalid.
pub const fn load_fuel(code_bytes: usize) -> u64 {
    30_000 + 48 * code_bytes as u64
}

/// The price of an instruction, without the values that it passes and the memory that it touches in bulk.
pub(crate) fn instruction(operator: &Operator<'_>) -> u64 {
    use Operator::*;
    match operator {
        Nop | Block { .. } | Loop { .. } | Else | End => 0,
        Call { .. } => 10,
        CallIndirect { .. } | MemoryGrow { .. } | MemoryCopy { .. } | MemoryFill { .. } => 20,
        // Subnormal operands make these slow.
        F32Mul | F32Div | F32Sqrt | F64Mul | F64Div | F64Sqrt => 16,
        I32DivS | I32DivU | I32RemS | I32RemU | I64DivS | I64DivU | I64RemS | I64RemU => 6,
        If { .. } | BrIf { .. } | BrTable { .. } => 6,
        _ => 2,
    }
}
