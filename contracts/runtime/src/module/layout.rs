//! Everything in a module but its code: the checks beyond the WebAssembly standard, and the price of an instance.

use super::{RESERVED_PREFIX, limits};
use crate::error::ModuleError;
use crate::host::{ABI_MODULE, INIT, Import, MEMORY_EXPORT, MIGRATE};
use crate::prices;
use std::collections::BTreeSet;
use wasmparser::{
    ConstExpr, Data, DataKind, Element, ElementItems, ElementKind, Export, ExternalKind, FuncType, Operator,
    Payload, RefType, TypeRef, ValType,
};

const PAGE_BYTES: u64 = 64 * 1024;

/// The indexes of the globals that the rewrite adds.
#[derive(Clone, Copy)]
pub(super) struct Counters {
    pub(super) fuel: u32,
    pub(super) depth: u32,
    /// Holds the length of a bulk operation while it is charged.
    pub(super) length: u32,
}

/// The sections that have been read so far. Each has passed standard validation.
#[derive(Default)]
pub(super) struct Layout {
    pub(super) types: Vec<FuncType>,
    /// The type index of each function, imports first.
    functions: Vec<u32>,
    globals: u32,
    table_size: u64,
    pub(super) pages: u64,
    pub(super) max_pages: u64,
    pub(super) start: Option<u32>,
    pub(super) exports_memory: bool,
    pub(super) imports: Vec<Import>,
    pub(super) entries: BTreeSet<String>,
    pub(super) instance_fuel: u64,
}

impl Layout {
    pub(super) fn counters(&self) -> Counters {
        Counters { fuel: self.globals, depth: self.globals + 1, length: self.globals + 2 }
    }

    pub(super) fn function_type(&self, function: u32) -> Option<&FuncType> {
        self.types.get(*self.functions.get(function as usize)? as usize)
    }

    pub(super) fn read(&mut self, payload: &Payload<'_>) -> Result<(), ModuleError> {
        match payload {
            Payload::Version { .. } => self.instance_fuel = prices::INSTANCE,
            Payload::TypeSection(section) => {
                section.clone().into_iter_err_on_gc_types().try_for_each(|it| self.add_type(it?))?
            }
            Payload::ImportSection(section) => {
                section.clone().into_iter().try_for_each(|it| self.add_import(&it?))?
            }
            Payload::FunctionSection(section) => {
                self.functions.extend(section.clone().into_iter().collect::<Result<Vec<u32>, _>>()?);
                self.instance_fuel += prices::ITEM * u64::from(section.count());
            }
            Payload::TableSection(section) => {
                section.clone().into_iter().try_for_each(|it| self.add_table(it?.ty))?
            }
            Payload::MemorySection(section) => {
                section.clone().into_iter().try_for_each(|it| self.add_memory(it?))?
            }
            Payload::GlobalSection(section) => {
                section.clone().into_iter().try_for_each(|it| require_number(it?.ty.content_type))?;
                self.globals = section.count();
                self.instance_fuel += prices::ITEM * u64::from(self.globals);
            }
            Payload::ExportSection(section) => {
                section.clone().into_iter().try_for_each(|it| self.add_export(&it?))?
            }
            Payload::StartSection { func, .. } => self.start = Some(*func),
            Payload::ElementSection(section) => {
                section.clone().into_iter().try_for_each(|it| self.add_element(&it?))?
            }
            Payload::DataSection(section) => {
                section.clone().into_iter().try_for_each(|it| self.add_data(&it?))?
            }
            _ => {}
        }
        Ok(())
    }

    fn add_type(&mut self, signature: FuncType) -> Result<(), ModuleError> {
        limits::PARAMETERS.check(signature.params().len())?;
        limits::RESULTS.check(signature.results().len())?;
        signature.params().iter().chain(signature.results()).try_for_each(|it| require_number(*it))?;
        self.types.push(signature);
        Ok(())
    }

    fn add_import(&mut self, import: &wasmparser::Import<'_>) -> Result<(), ModuleError> {
        let known = Import::named(import.name).filter(|_| import.module == ABI_MODULE);
        let (Some(known), TypeRef::Func(index)) = (known, import.ty) else {
            return Err(unknown_import(import));
        };
        let (name, parameters, has_result) = known.signature();
        let has_type = |it: &FuncType| {
            (it.params().len(), it.results().len()) == (parameters, usize::from(has_result))
                && it.params().iter().chain(it.results()).all(|it| *it == ValType::I32)
        };
        if !self.types.get(index as usize).is_some_and(has_type) {
            let result = if has_result { "an i32 result" } else { "no result" };
            return Err(ModuleError::ImportType { name, parameters, result });
        }
        self.imports.push(known);
        self.functions.push(index);
        self.instance_fuel += prices::NAME;
        Ok(())
    }

    fn add_table(&mut self, table: wasmparser::TableType) -> Result<(), ModuleError> {
        if table.element_type != RefType::FUNCREF {
            return Err(ModuleError::Unsupported("a table of external references"));
        }
        limits::TABLE.check(table.initial)?;
        self.table_size = table.initial;
        self.instance_fuel += prices::ELEMENT * table.initial;
        Ok(())
    }

    fn add_memory(&mut self, memory: wasmparser::MemoryType) -> Result<(), ModuleError> {
        limits::PAGES.check(memory.initial)?;
        self.pages = memory.initial;
        self.max_pages = memory.maximum.unwrap_or(u64::MAX).min(limits::PAGES.max);
        self.instance_fuel += prices::PAGE * memory.initial;
        Ok(())
    }

    fn add_export(&mut self, export: &Export<'_>) -> Result<(), ModuleError> {
        if export.name.starts_with(RESERVED_PREFIX) {
            return Err(ModuleError::ReservedExport);
        }
        let is_entry = export.kind == ExternalKind::Func
            && self
                .function_type(export.index)
                .is_some_and(|it| it.params().is_empty() && it.results().is_empty());
        if is_entry {
            self.entries.insert(export.name.to_owned());
        } else if let Some(hook) = [INIT, MIGRATE].into_iter().find(|hook| *hook == export.name) {
            return Err(ModuleError::HookType(hook));
        }
        self.exports_memory |= (export.name, export.kind) == (MEMORY_EXPORT, ExternalKind::Memory);
        self.instance_fuel += prices::NAME + export.name.len() as u64;
        Ok(())
    }

    fn add_element(&mut self, element: &Element<'_>) -> Result<(), ModuleError> {
        let (ElementKind::Active { offset_expr, .. }, ElementItems::Functions(functions)) =
            (&element.kind, &element.items)
        else {
            return Err(ModuleError::Unsupported("an element segment that is passive or holds expressions"));
        };
        let count = u64::from(functions.count());
        self.instance_fuel += prices::ITEM + prices::ELEMENT * count;
        require_inside(offset_expr, count, self.table_size, "table")
    }

    fn add_data(&mut self, data: &Data<'_>) -> Result<(), ModuleError> {
        let DataKind::Active { offset_expr, .. } = &data.kind else {
            return Err(ModuleError::Unsupported("a passive data segment"));
        };
        let bytes = data.data.len() as u64;
        self.instance_fuel += prices::ITEM + bytes / prices::BULK_BYTES;
        require_inside(offset_expr, bytes, self.pages * PAGE_BYTES, "memory")
    }
}

pub(super) fn require_number(value: ValType) -> Result<(), ModuleError> {
    if value.is_reference_type() {
        Err(ModuleError::Unsupported("a value of a reference type"))
    } else {
        Ok(())
    }
}

/// Checks a segment here, so that creating an instance cannot fail.
fn require_inside(
    offset: &ConstExpr<'_>,
    length: u64,
    size: u64,
    of: &'static str,
) -> Result<(), ModuleError> {
    match offset.get_operators_reader().read()? {
        Operator::I32Const { value } if u64::from(value.cast_unsigned()) + length <= size => Ok(()),
        _ => Err(ModuleError::Segment(of)),
    }
}

fn unknown_import(import: &wasmparser::Import<'_>) -> ModuleError {
    let remedy = match (import.module, import.name) {
        ("env", "abort") => "pass `--use abort=` to the AssemblyScript compiler",
        ("env", MEMORY_EXPORT) => "export the memory instead of importing it",
        (module, _) if module.starts_with("wasi") => "build for wasm32-unknown-unknown instead of WASI",
        (module, _) if module.contains("wbindgen") => "remove the dependency that uses wasm-bindgen",
        _ => "remove the code that needs it",
    };
    let name = import.module.chars().chain(['.']).chain(import.name.chars()).take(100).collect();
    ModuleError::UnknownImport { name, remedy }
}
