use witan_contract::names::{is_callable, is_linked};
use witan_types::contract::is_method_name;

#[test]
fn only_the_hooks_and_the_ledgers_method_names_are_callable() {
    for name in ["a", "Get_2", "r#type", "größe", "_initialize", "_", &"a".repeat(64), &"a".repeat(65)] {
        assert_eq!(is_callable(name), is_method_name(name), "{name}");
    }
    assert!(is_callable("_init") && is_callable("_migrate"));
}

#[test]
fn the_toolchains_symbols_are_recognized_but_not_their_neighbours() {
    for name in ["round", "roundf", "roundeven", "erff", "log10f", "fmaf128", "memcpy", "memory"] {
        assert!(is_linked(name), "{name}");
    }
    for name in ["rounds", "login", "lo", "expire", "memo", "transfer"] {
        assert!(!is_linked(name), "{name}");
    }
}
