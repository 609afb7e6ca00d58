//! The allocator and the panic handler of a contract without `std`.

use core::alloc::{GlobalAlloc, Layout};
use core::arch::wasm32;
use core::ptr;
use core::sync::atomic::{AtomicUsize, Ordering::Relaxed};

const PAGE_BYTES: usize = 64 * 1024;

unsafe extern "C" {
    /// The linker puts it after the stack and the static data.
    static __heap_base: u8;
}

/// A bump allocator, which never frees: each call gets a fresh memory. Unlike the standard allocator, it
/// fills the first page before it pays for another.
struct Bump {
    /// The end of the latest block, or 0 before the first.
    end: AtomicUsize,
}

#[global_allocator]
static ALLOCATOR: Bump = Bump { end: AtomicUsize::new(0) };

impl Bump {
    #[inline(never)]
    fn reserve(&self, layout: Layout) -> Option<usize> {
        let free = self.end.load(Relaxed).max((&raw const __heap_base).addr());
        let mask = layout.align().wrapping_sub(1);
        let start = free.checked_add(mask)? & !mask;
        let end = start.checked_add(layout.size())?;
        let missing = end.div_ceil(PAGE_BYTES).saturating_sub(wasm32::memory_size::<0>());
        if missing > 0 && wasm32::memory_grow::<0>(missing) == usize::MAX {
            return None;
        }
        self.end.store(end, Relaxed);
        Some(start)
    }
}

// SAFETY: a contract has one thread, and each block is aligned, within the memory, and above all earlier ones.
unsafe impl GlobalAlloc for Bump {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        self.reserve(layout).map_or(ptr::null_mut(), ptr::with_exposed_provenance_mut)
    }

    unsafe fn dealloc(&self, _: *mut u8, _: Layout) {}
}

/// A receipt has no room for the message, and ignoring it lets the linker drop the code that formats it.
#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    wasm32::unreachable()
}
