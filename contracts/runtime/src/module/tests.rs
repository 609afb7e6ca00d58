//! Metering changes no result: generated modules behave the same before and after the rewrite.
//!
//! `make test-metering` runs more seeds, and repeats the metered calls under Node.js.

mod node;

use super::limits::MAX_CALL_DEPTH;
use super::*;
use crate::program::engine;
use arbitrary::Unstructured;
use node::Node;
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::ops::Range;
use wasm_encoder::Instruction as I;
use wasmi::{Extern, Instance, Module, Store, TrapCode, Val};
use wasmparser::{BinaryReader, CodeSectionReader, Operator};

const FUEL: i64 = 200_000;

/// Whether a seed's module avoids the bits of NaNs that the standard leaves open. Only then must all engines agree.
fn is_portable(seed: u64) -> bool {
    seed % 5 < 3
}

fn generate(seed: u64) -> Vec<u8> {
    let mut entropy = vec![0; 8_192];
    ChaCha8Rng::seed_from_u64(seed).fill_bytes(&mut entropy);
    // The generator's segments and table instructions with bulk memory are mostly those that contracts lack.
    let bulk = seed.is_multiple_of(3);
    let config = wasm_smith::Config {
        disallow_traps: seed.is_multiple_of(2),
        canonicalize_nans: is_portable(seed),
        bulk_memory_enabled: bulk,
        max_data_segments: if bulk { 0 } else { 2 },
        max_element_segments: if bulk { 0 } else { 2 },
        max_tables: usize::from(!bulk),
        max_table_elements: 64,
        export_everything: true,
        max_imports: 0,
        min_types: 4,
        max_types: 12,
        min_funcs: 4,
        max_funcs: 12,
        max_globals: 8,
        max_instructions: 400,
        min_memories: 1,
        max_memories: 1,
        max_memory32_bytes: 4 << 16,
        memory_max_size_required: true,
        exceptions_enabled: false,
        extended_const_enabled: false,
        gc_enabled: false,
        memory64_enabled: false,
        reference_types_enabled: false,
        relaxed_simd_enabled: false,
        simd_enabled: false,
        tail_call_enabled: false,
        threads_enabled: false,
        wide_arithmetic_enabled: false,
        ..wasm_smith::Config::default()
    };
    let module = wasm_smith::Module::new(config, &mut Unstructured::new(&entropy)).unwrap();
    adapt(&module.to_bytes(), is_portable(seed))
}

/// A code section that converts between the float types through integers. The generator does not canonicalize those NaNs, so
/// `vectors.txt` covers them.
fn without_float_conversions(code: &[u8], section: Range<usize>) -> Vec<u8> {
    let bodies = CodeSectionReader::new(BinaryReader::new(&code[section.clone()], section.start)).unwrap();
    let mut data = Vec::new();
    bodies.count().encode(&mut data);
    for body in bodies.into_iter().map(Result::unwrap) {
        let mut operators = body.get_operators_reader().unwrap();
        let mut bytes = code[body.range().start..operators.original_position()].to_vec();
        while !operators.eof() {
            match operators.read_with_offset().unwrap() {
                (Operator::F32DemoteF64, _) => {
                    [I::I64TruncSatF64S, I::F32ConvertI64S].iter().for_each(|it| it.encode(&mut bytes))
                }
                (Operator::F64PromoteF32, _) => {
                    [I::I64TruncSatF32S, I::F64ConvertI64S].iter().for_each(|it| it.encode(&mut bytes))
                }
                (_, offset) => bytes.extend(&code[offset..operators.original_position()]),
            }
        }
        bytes.as_slice().encode(&mut data);
    }
    data
}

/// Exports the memory as the ABI requires, and drops the start function, which might not end without metering.
fn adapt(code: &[u8], is_portable: bool) -> Vec<u8> {
    let mut module = wasm_encoder::Module::new();
    for payload in Parser::new(0).parse_all(code).map(Result::unwrap) {
        match (&payload, payload.as_section()) {
            (Payload::ExportSection(_), _) => {
                let mut sections = Sections::default();
                sections.copy(code, &payload).unwrap();
                sections.export("memory", ExportKind::Memory, 0);
                let (Items { count, bytes }, mut data) = (sections.get(SectionId::Export), Vec::new());
                count.encode(&mut data);
                data.append(bytes);
                module.section(&RawSection { id: SectionId::Export.into(), data: &data });
            }
            (Payload::CodeSectionStart { .. }, Some((id, range))) if is_portable => {
                module.section(&RawSection { id, data: &without_float_conversions(code, range) });
            }
            (Payload::StartSection { .. }, _) | (_, None) => {}
            (_, Some((id, range))) => drop(module.section(&RawSection { id, data: &code[range] })),
        }
    }
    module.finish()
}

struct Guest(Store<()>, Instance);

fn bits(value: &Val) -> u64 {
    match value {
        Val::I32(value) => value.cast_unsigned().into(),
        Val::I64(value) => value.cast_unsigned(),
        Val::F32(value) => value.to_bits().into(),
        Val::F64(value) => value.to_bits(),
        other => panic!("{other:?}"),
    }
}

impl Guest {
    fn new(code: &[u8]) -> Guest {
        let engine = engine();
        let (module, mut store) = (Module::new(&engine, code).unwrap(), Store::new(&engine, ()));
        let instance = Instance::new(&mut store, &module, &[]).unwrap();
        Guest(store, instance)
    }

    fn exports(&self) -> BTreeMap<String, Extern> {
        let own = self.1.exports(&self.0).filter(|it| !it.name().starts_with(RESERVED_PREFIX));
        own.map(|it| (it.name().to_owned(), it.into_extern())).collect()
    }

    fn counter(&self, name: &str) -> wasmi::Global {
        self.1.get_global(&self.0, name).unwrap()
    }

    fn call(&mut self, name: &str) -> Result<Vec<Val>, Option<TrapCode>> {
        let function = self.1.get_func(&self.0, name).unwrap();
        let argument = |kind: &wasmi::ValType| match kind {
            wasmi::ValType::I32 => Val::I32(3),
            wasmi::ValType::I64 => Val::I64(-5),
            other => Val::default_for_ty(*other),
        };
        let signature = function.ty(&self.0);
        let arguments: Vec<Val> = signature.params().iter().map(argument).collect();
        let mut results: Vec<Val> = signature.results().iter().map(argument).collect();
        function.call(&mut self.0, &arguments, &mut results).map_err(|error| error.as_trap_code())?;
        Ok(results)
    }

    /// The globals and the memory.
    fn state(&self) -> (Vec<u64>, Vec<u8>) {
        let globals = self.exports().into_values().filter_map(Extern::into_global);
        let memory = self.1.get_memory(&self.0, "memory").unwrap().data(&self.0).to_vec();
        (globals.map(|it| bits(&it.get(&self.0))).collect(), memory)
    }
}

/// Calls each function in both modules, and returns the number of calls that returned.
fn compare(seed: u64, code: &[u8], rewritten: &[u8], mut node: Option<&mut Node>) -> u64 {
    let (mut plain, mut metered, mut returned) = (Guest::new(code), Guest::new(rewritten), 0);
    let all_bits = |values: Vec<Val>| values.iter().map(bits).collect::<Vec<_>>();
    node.iter_mut().for_each(|node| node.instantiate(seed, rewritten));
    for (name, _) in plain.exports().into_iter().filter(|(_, it)| it.into_func().is_some()) {
        let (fuel, depth) = (metered.counter(FUEL_EXPORT), metered.counter(DEPTH_EXPORT));
        fuel.set(&mut metered.0, Val::I64(FUEL)).unwrap();
        depth.set(&mut metered.0, Val::I32(0)).unwrap();
        let result = metered.call(&name);
        node.iter_mut().for_each(|node| node.repeat(&metered, &name, result.as_deref().ok()));
        let result = result.map(all_bits);
        let (left, open) = (fuel.get(&metered.0).i64().unwrap(), depth.get(&metered.0).i32().unwrap());
        if left < 0 || open > MAX_CALL_DEPTH {
            assert!(result.is_err(), "seed {seed}");
            (plain, metered) = (Guest::new(code), Guest::new(rewritten));
            node.iter_mut().for_each(|node| node.instantiate(seed, rewritten));
            continue;
        }
        assert!(left < FUEL && (result.is_err() || open == 0), "seed {seed}: {left} fuel, depth {open}");
        assert_eq!(result, plain.call(&name).map(all_bits), "seed {seed}");
        assert!(metered.state() == plain.state(), "seed {seed}: the states differ");
        returned += u64::from(result.is_ok());
    }
    returned
}

#[test]
fn generated_modules_give_the_same_results_with_and_without_metering() {
    let seeds: u64 = std::env::var("WITAN_METERING_SEEDS").map_or(200, |text| text.parse().unwrap());
    let (mut accepted, mut returned, mut node) = (0, 0, Node::start());
    for seed in 0..seeds {
        let code = generate(seed);
        match meter(&code) {
            Ok(metered) => {
                accepted += 1;
                returned += compare(seed, &code, &metered.bytes, node.as_mut().filter(|_| is_portable(seed)));
            }
            Err(ModuleError::Limit { .. } | ModuleError::Segment(_) | ModuleError::TooComplex) => {}
            Err(error) => panic!("seed {seed}: {error}"),
        }
    }
    node.into_iter().for_each(Node::finish);
    println!("{accepted} of {seeds} modules were valid contracts, and {returned} calls returned");
    assert!(accepted * 4 > seeds && returned > accepted);
}
