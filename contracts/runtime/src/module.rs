//! Validates a module and rewrites it with counters, in one pass whose work is bounded by the module's size.

mod layout;
pub(crate) mod limits;
mod meter;
#[cfg(test)]
mod tests;

use crate::error::ModuleError;
use crate::host::Import;
use crate::prices::load_fuel;
use layout::Layout;
use meter::Meter;
use std::collections::{BTreeMap, BTreeSet};
use wasm_encoder::{
    ConstExpr, Encode as _, ExportKind, GlobalType, MemoryType, RawSection, SectionId, ValType,
};
use wasmparser::{FuncValidatorAllocations, Parser, Payload, ValidPayload, Validator, WasmFeatures};

/// The prefix of the exports that the rewrite adds.
const RESERVED_PREFIX: &str = "witan:";
/// The fuel that is left, an `i64`. It is negative once the call has run out.
pub(crate) const FUEL_EXPORT: &str = "witan:fuel";
/// The number of open frames, an `i32`.
pub(crate) const DEPTH_EXPORT: &str = "witan:depth";
/// The start function, which must not run before the fuel is set.
pub(crate) const START_EXPORT: &str = "witan:start";

/// Rust pads the table index of `call_indirect`, which needs reference types. The rest of that proposal is refused.
const FEATURES: WasmFeatures = WasmFeatures::WASM1
    .union(WasmFeatures::SIGN_EXTENSION)
    .union(WasmFeatures::SATURATING_FLOAT_TO_INT)
    .union(WasmFeatures::MULTI_VALUE)
    .union(WasmFeatures::BULK_MEMORY)
    .union(WasmFeatures::REFERENCE_TYPES);

/// The sections of the rewritten module, in the order that the format requires.
const SECTIONS: [SectionId; 10] = [
    SectionId::Type,
    SectionId::Import,
    SectionId::Function,
    SectionId::Table,
    SectionId::Memory,
    SectionId::Global,
    SectionId::Export,
    SectionId::Element,
    SectionId::Code,
    SectionId::Data,
];

/// A valid module with counters.
#[derive(Debug)]
pub(crate) struct Metered {
    pub(crate) bytes: Vec<u8>,
    pub(crate) imports: Vec<Import>,
    /// The exported functions of type `() -> ()`.
    pub(crate) entries: BTreeSet<String>,
    /// The price of an instance.
    pub(crate) instance_fuel: u64,
}

/// A section's encoded items.
#[derive(Default)]
struct Items {
    count: u32,
    bytes: Vec<u8>,
}

impl Items {
    /// Counts one more item, and returns the buffer to which to append it.
    fn push(&mut self) -> &mut Vec<u8> {
        self.count += 1;
        &mut self.bytes
    }
}

#[derive(Default)]
struct Sections(BTreeMap<u8, Items>);

impl Sections {
    fn get(&mut self, id: SectionId) -> &mut Items {
        self.0.entry(id.into()).or_default()
    }

    /// Copies a section, unless the rewrite replaces or drops it.
    fn copy(&mut self, code: &[u8], payload: &Payload<'_>) -> Result<(), ModuleError> {
        let is_copied = |id: u8| {
            SECTIONS
                .iter()
                .any(|it| !matches!(it, SectionId::Memory | SectionId::Code) && u8::from(*it) == id)
        };
        if let Some((id, range)) = payload.as_section().filter(|(id, _)| is_copied(*id)) {
            let mut reader = wasmparser::BinaryReader::new(code.get(range).unwrap_or_default(), 0);
            let count = reader.read_var_u32()?;
            self.0.insert(id, Items { count, bytes: reader.read_bytes(reader.bytes_remaining())?.to_vec() });
        }
        Ok(())
    }

    fn export(&mut self, name: &str, kind: ExportKind, index: u32) {
        let bytes = self.get(SectionId::Export).push();
        name.encode(bytes);
        kind.encode(bytes);
        index.encode(bytes);
    }

    /// Adds what the injected code refers to. New items go last, so that no index changes.
    fn add_counters(&mut self, layout: &Layout) {
        for results in layout.types.iter().map(|it| it.results()).filter(|results| results.len() > 1) {
            let bytes = self.get(SectionId::Type).push();
            // A function type without parameters, for the block around a body.
            bytes.extend([0x60, 0]);
            results.iter().map(|it| meter::value_type(*it)).collect::<Vec<_>>().encode(bytes);
        }
        let (minimum, maximum) = (layout.pages, Some(layout.max_pages));
        MemoryType { minimum, maximum, memory64: false, shared: false, page_size_log2: None }
            .encode(self.get(SectionId::Memory).push());
        for (val_type, zero) in [
            (ValType::I64, ConstExpr::i64_const(0)),
            (ValType::I32, ConstExpr::i32_const(0)),
            (ValType::I32, ConstExpr::i32_const(0)),
        ] {
            let bytes = self.get(SectionId::Global).push();
            GlobalType { val_type, mutable: true, shared: false }.encode(bytes);
            zero.encode(bytes);
        }
        let counters = layout.counters();
        self.export(FUEL_EXPORT, ExportKind::Global, counters.fuel);
        self.export(DEPTH_EXPORT, ExportKind::Global, counters.depth);
        if let Some(start) = layout.start {
            self.export(START_EXPORT, ExportKind::Func, start);
        }
    }

    fn finish(mut self) -> Vec<u8> {
        let mut module = wasm_encoder::Module::new();
        for id in SECTIONS.map(u8::from) {
            if let Some(Items { count, bytes }) = self.0.remove(&id) {
                let mut data = Vec::with_capacity(bytes.len() + 5);
                count.encode(&mut data);
                data.extend(bytes);
                module.section(&RawSection { id, data: &data });
            }
        }
        module.finish()
    }
}

pub(crate) fn meter(code: &[u8]) -> Result<Metered, ModuleError> {
    if !Parser::is_core_wasm(code) {
        return Err(ModuleError::NotWasm);
    }
    limits::CODE.check(code.len())?;
    let (mut parser, mut validator) = (Parser::new(0), Validator::new_with_features(FEATURES));
    parser.set_features(FEATURES);
    let (mut layout, mut sections) = (Layout::default(), Sections::default());
    let (mut work_left, mut allocations) = (load_fuel(code.len()), FuncValidatorAllocations::default());
    for payload in parser.parse_all(code) {
        let payload = payload?;
        // First, because validation allocates by the counts that a section declares.
        limits::check_count(&payload)?;
        if let ValidPayload::Func(function, body) = validator.payload(&payload)? {
            let (type_index, mut function) = (function.ty, function.into_validator(allocations));
            let metered =
                Meter::new(&layout, &mut function, &mut work_left).rewrite(code, type_index, &body)?;
            metered.as_slice().encode(sections.get(SectionId::Code).push());
            allocations = function.into_allocations();
        }
        layout.read(&payload)?;
        sections.copy(code, &payload)?;
    }
    if !layout.exports_memory {
        return Err(ModuleError::NoMemory);
    }
    sections.add_counters(&layout);
    let Layout { imports, entries, instance_fuel, .. } = layout;
    Ok(Metered { bytes: sections.finish(), imports, entries, instance_fuel })
}
