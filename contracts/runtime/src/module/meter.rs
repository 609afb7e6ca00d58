//! Validates a function and injects the counters of fuel and call depth.
//!
//! Each straight-line run subtracts its price on entry. The counter is tested only where unbounded work could follow: at
//! loops, on entering and leaving a function, and before bulk operations. In between it may be negative, so any trap with a
//! negative counter counts as running out of fuel.

use super::layout::{Counters, Layout, require_number};
use super::limits::{self, MAX_CALL_DEPTH};
use crate::error::ModuleError;
use crate::prices;
use wasm_encoder::{BlockType, Encode as _, Instruction as I};
use wasmparser::{FrameKind, FuncType, FuncValidator, FunctionBody, Operator, ValidatorResources};

const TRAP_IF: [I<'static>; 3] = [I::If(BlockType::Empty), I::Unreachable, I::End];

pub(super) struct Meter<'a> {
    layout: &'a Layout,
    counters: Counters,
    validator: &'a mut FuncValidator<ValidatorResources>,
    /// The compile work that the module may still need.
    work_left: &'a mut u64,
    output: Vec<u8>,
    /// The current run, which follows its charge once its price is known.
    run: Vec<u8>,
    price: u64,
    /// Whether the current run tests the counter.
    tests_fuel: bool,
}

fn emit(bytes: &mut Vec<u8>, instructions: &[I<'_>]) {
    instructions.iter().for_each(|instruction| instruction.encode(bytes));
}

fn test_fuel(bytes: &mut Vec<u8>, fuel: u32) {
    emit(bytes, &[I::GlobalGet(fuel), I::I64Const(0), I::I64LtS]);
    emit(bytes, &TRAP_IF);
}

/// Converts a number type.
pub(super) fn value_type(value: wasmparser::ValType) -> wasm_encoder::ValType {
    match value {
        wasmparser::ValType::I64 => wasm_encoder::ValType::I64,
        wasmparser::ValType::F32 => wasm_encoder::ValType::F32,
        wasmparser::ValType::F64 => wasm_encoder::ValType::F64,
        _ => wasm_encoder::ValType::I32,
    }
}

impl<'a> Meter<'a> {
    pub(super) fn new(
        layout: &'a Layout,
        validator: &'a mut FuncValidator<ValidatorResources>,
        work_left: &'a mut u64,
    ) -> Meter<'a> {
        let (counters, output, run) = (layout.counters(), Vec::new(), Vec::new());
        Meter { layout, counters, validator, work_left, output, run, price: 0, tests_fuel: true }
    }

    /// Returns the metered body. `code` is the whole module.
    pub(super) fn rewrite(
        mut self,
        code: &[u8],
        type_index: u32,
        body: &FunctionBody<'_>,
    ) -> Result<Vec<u8>, ModuleError> {
        let locals = self.read_locals(body)?;
        self.work(prices::COMPILE_FUNCTION + prices::COMPILE_VALUE * locals)?;
        self.price = prices::FRAME + prices::LOCAL * locals;
        let mut operators = body.get_operators_reader()?;
        self.output.extend(code.get(body.range().start..operators.original_position()).unwrap_or_default());
        let Counters { fuel, depth, .. } = self.counters;
        emit(&mut self.output, &[I::GlobalGet(depth), I::I32Const(1), I::I32Add, I::GlobalSet(depth)]);
        emit(&mut self.output, &[I::GlobalGet(depth), I::I32Const(MAX_CALL_DEPTH), I::I32GtS]);
        emit(&mut self.output, &TRAP_IF);
        // This block takes the place of the function's label, so that every exit passes the code after it.
        let wrapper = self.wrapper_type(type_index);
        emit(&mut self.output, &[I::Block(wrapper)]);
        while !operators.eof() {
            let (operator, offset) = operators.read_with_offset()?;
            require_supported(&operator)?;
            let values = self.passed_values(&operator);
            self.work(prices::COMPILE_INSTRUCTION + prices::COMPILE_VALUE * self.compiled_values(&operator))?;
            self.validator.op(offset, &operator)?;
            limits::FRAME.check(locals + u64::from(self.validator.operand_stack_height()))?;
            limits::NESTING.check(self.validator.control_stack_height())?;
            self.price += prices::instruction(&operator) + prices::PASSED_VALUE * values;
            self.add(&operator, code.get(offset..operators.original_position()).unwrap_or_default())?;
        }
        self.validator.finish(operators.original_position())?;
        test_fuel(&mut self.output, fuel);
        emit(
            &mut self.output,
            &[I::GlobalGet(depth), I::I32Const(1), I::I32Sub, I::GlobalSet(depth), I::End],
        );
        Ok(self.output)
    }

    /// Returns the number of parameters and locals.
    fn read_locals(&mut self, body: &FunctionBody<'_>) -> Result<u64, ModuleError> {
        let mut reader = body.get_locals_reader()?;
        for _ in 0..reader.get_count() {
            let (offset, (count, value)) = (reader.original_position(), reader.read()?);
            require_number(value)?;
            limits::FRAME.check(u64::from(self.validator.len_locals()) + u64::from(count))?;
            self.validator.define_locals(offset, count, value)?;
        }
        Ok(self.validator.len_locals().into())
    }

    fn work(&mut self, work: u64) -> Result<(), ModuleError> {
        *self.work_left = self.work_left.checked_sub(work).ok_or(ModuleError::TooComplex)?;
        Ok(())
    }

    /// The type of a block with a function's results. Those with several follow the module's own types.
    fn wrapper_type(&self, type_index: u32) -> BlockType {
        let types = &self.layout.types;
        match types.get(type_index as usize).map_or(&[][..], FuncType::results) {
            [] => BlockType::Empty,
            [result] => BlockType::Result(value_type(*result)),
            _ => {
                let earlier = types.iter().take(type_index as usize).filter(|it| it.results().len() > 1);
                BlockType::FunctionType(u32::try_from(types.len() + earlier.count()).unwrap_or(u32::MAX))
            }
        }
    }

    fn add(&mut self, operator: &Operator<'_>, encoded: &[u8]) -> Result<(), ModuleError> {
        match operator {
            Operator::MemoryCopy { .. } | Operator::MemoryFill { .. } => {
                self.charge_length([I::I64Const(prices::BULK_BYTES.ilog2().into()), I::I64ShrU])?
            }
            Operator::MemoryGrow { .. } => {
                self.charge_length([I::I64Const(prices::PAGE.cast_signed()), I::I64Mul])?
            }
            _ => {}
        }
        match operator {
            Operator::Return => I::Br(self.validator.control_stack_height() - 1).encode(&mut self.run),
            _ => self.run.extend(encoded),
        }
        match operator {
            Operator::Loop { .. } => self.end_run(true),
            Operator::If { .. } | Operator::Else | Operator::End | Operator::BrIf { .. } => {
                self.end_run(false)
            }
            _ => Ok(()),
        }
    }

    /// Charges for the length on top of the stack, which `to_fuel` converts.
    fn charge_length(&mut self, to_fuel: [I<'_>; 2]) -> Result<(), ModuleError> {
        let Counters { fuel, length, .. } = self.counters;
        emit(
            &mut self.run,
            &[I::GlobalSet(length), I::GlobalGet(fuel), I::GlobalGet(length), I::I64ExtendI32U],
        );
        emit(&mut self.run, &to_fuel);
        emit(&mut self.run, &[I::I64Sub, I::GlobalSet(fuel)]);
        test_fuel(&mut self.run, fuel);
        emit(&mut self.run, &[I::GlobalGet(length)]);
        self.work(3 * prices::COMPILE_RUN)
    }

    fn end_run(&mut self, next_tests_fuel: bool) -> Result<(), ModuleError> {
        let fuel = self.counters.fuel;
        // A run of block ends is free: the blocks' starts have paid for them. A loop's test is not.
        if self.price > 0 || self.tests_fuel {
            let price = I::I64Const((prices::RUN + self.price).cast_signed());
            emit(&mut self.output, &[I::GlobalGet(fuel), price, I::I64Sub, I::GlobalSet(fuel)]);
            self.work(prices::COMPILE_RUN)?;
        }
        if self.tests_fuel {
            test_fuel(&mut self.output, fuel);
            self.work(prices::COMPILE_RUN)?;
        }
        self.output.append(&mut self.run);
        (self.price, self.tests_fuel) = (0, next_tests_fuel);
        Ok(())
    }

    /// The numbers of a block's parameters and results.
    fn arity(&self, block: wasmparser::BlockType) -> (usize, usize) {
        match block {
            wasmparser::BlockType::Empty => (0, 0),
            wasmparser::BlockType::Type(_) => (0, 1),
            wasmparser::BlockType::FuncType(index) => arity_of(self.layout.types.get(index as usize)),
        }
    }

    /// The number of values that a branch to a label passes.
    fn label_values(&self, depth: u32) -> usize {
        self.validator.get_control_frame(depth as usize).map_or(0, |frame| {
            let (parameters, results) = self.arity(frame.block_type);
            if frame.kind == FrameKind::Loop { parameters } else { results }
        })
    }

    /// The values that the next instruction passes. It is not validated yet, and counts none if it is invalid.
    fn passed_values(&self, operator: &Operator<'_>) -> u64 {
        let (parameters, results) = match operator {
            Operator::Block { blockty } | Operator::Loop { blockty } | Operator::If { blockty } => {
                self.arity(*blockty)
            }
            Operator::Call { function_index } => arity_of(self.layout.function_type(*function_index)),
            Operator::CallIndirect { type_index, .. } => {
                arity_of(self.layout.types.get(*type_index as usize))
            }
            Operator::Br { relative_depth } | Operator::BrIf { relative_depth } => {
                (0, self.label_values(*relative_depth))
            }
            Operator::BrTable { targets } => (0, self.label_values(targets.default())),
            Operator::Return => {
                (0, self.label_values(self.validator.control_stack_height().saturating_sub(1)))
            }
            _ => (0, 0),
        };
        (parameters + results) as u64
    }

    /// The values that compiling the next instruction handles.
    fn compiled_values(&self, operator: &Operator<'_>) -> u64 {
        let passed = self.passed_values(operator);
        match operator {
            Operator::BrTable { targets } => (u64::from(targets.len()) + 1) * (2 + passed),
            // Wasmi may visit every operand, to copy the locals among them.
            Operator::Block { .. } | Operator::Loop { .. } | Operator::If { .. } => {
                2 * passed + u64::from(self.validator.operand_stack_height())
            }
            _ => passed,
        }
    }
}

fn arity_of(signature: Option<&FuncType>) -> (usize, usize) {
    signature.map_or((0, 0), |it| (it.params().len(), it.results().len()))
}

/// Refuses the parts of the bulk memory and reference types proposals that have no price.
fn require_supported(operator: &Operator<'_>) -> Result<(), ModuleError> {
    use Operator::*;
    match operator {
        MemoryInit { .. } | DataDrop { .. } => Err(ModuleError::Unsupported("memory.init or data.drop")),
        TableInit { .. }
        | ElemDrop { .. }
        | TableCopy { .. }
        | TableFill { .. }
        | TableGet { .. }
        | TableSet { .. }
        | TableGrow { .. }
        | TableSize { .. } => Err(ModuleError::Unsupported("a table instruction")),
        RefNull { .. } | RefIsNull | RefFunc { .. } => {
            Err(ModuleError::Unsupported("a reference instruction"))
        }
        TypedSelect { ty }
        | Block { blockty: wasmparser::BlockType::Type(ty) }
        | Loop { blockty: wasmparser::BlockType::Type(ty) }
        | If { blockty: wasmparser::BlockType::Type(ty) } => require_number(*ty),
        _ => Ok(()),
    }
}
