//! The readers of `witan import`, at the module path that they have in the CLI.

#[path = "../../cli/src/commands/import"]
#[expect(dead_code, reason = "nothing is submitted or reported")]
pub(crate) mod import {
    mod decode;
    mod dialect;
    mod input;
    mod json;
    mod lines;
    mod options;
    mod records;
    mod source;
    mod survey;
    mod table;
    #[path = "../../../../fuzz/src/import.rs"]
    mod target;

    pub(crate) use target::TARGET;
}
