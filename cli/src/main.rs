//! The `witan` binary. Its code is a library, which cargo can compile before the dependencies have their machine code.

/// See docs/decisions/0041-jemalloc.md.
#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> std::process::ExitCode {
    witan::main()
}
