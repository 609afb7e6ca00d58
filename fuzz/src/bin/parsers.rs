//! The libFuzzer binary. `WITAN_FUZZ_TARGET` selects the target, so that all of them share one link.

#![no_main]

use std::sync::LazyLock;
use witan_fuzz::Target;

static TARGET: LazyLock<&Target> = LazyLock::new(|| {
    let name = std::env::var("WITAN_FUZZ_TARGET").unwrap_or_default();
    Target::named(&name).unwrap_or_else(|why| panic!("WITAN_FUZZ_TARGET: {why}"))
});

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    TARGET.check(input);
});
