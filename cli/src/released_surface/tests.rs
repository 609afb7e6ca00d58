use super::facts::{self, Facts};
use super::{openrpc, parser};
use crate::command_line::Cli;
use clap::{Arg, ArgAction, ArgGroup, Command};
use serde_json::{Value, json};
use witan_rpc::openrpc::{admin_document, document};

#[test]
fn the_parser_accepts_every_released_command_line() {
    parser::facts_of(Cli::parser(), facts::is_recording()).check_or_record("cli.json");
}

/// The acceptance module records these files, from a running node.
#[test]
fn the_openrpc_documents_keep_every_released_method() {
    for (file, current) in [("openrpc.json", document()), ("openrpc-admin.json", admin_document())] {
        facts::check(file, &openrpc::facts_of(&current), |file| openrpc::facts_of(&facts::read_json(file)));
    }
}

/// Asserts that `breaks` holds `expected`, or is empty if `expected` is.
#[track_caller]
fn assert_breaks(breaks: &[String], expected: &str) {
    let holds = if expected.is_empty() { breaks.is_empty() } else { breaks.iter().any(|it| it == expected) };
    assert!(holds, "expected {expected:?}, found {breaks:#?}");
}

#[test]
fn guarantees_may_only_appear_and_demands_only_disappear() {
    let of = |list: &[(&str, &str)]| {
        let mut facts = Facts::default();
        list.iter().for_each(|(subject, fact)| facts.add(subject, *fact));
        facts
    };
    let released = of(&[("a", "x"), ("a", "requires y")]);
    assert_breaks(&released.breaks(&released), "");
    assert_breaks(&released.breaks(&of(&[("a", "x"), ("a", "z"), ("b", "requires y")])), "");
    assert_breaks(&released.breaks(&of(&[("b", "x")])), "a: removed");
    assert_breaks(&released.breaks(&of(&[("a", "z")])), "a: lost `x`");
    assert_breaks(&released.breaks(&of(&[("a", "x"), ("a", "requires z")])), "a: now requires z");
}

fn sample_document() -> Value {
    let op =
        |name: &str| json!({"type": "object", "properties": {"op": {"const": name}}, "required": ["op"]});
    json!({
        "methods": [{
            "name": "m",
            "params": [
                {"name": "op", "required": true, "schema": {"$ref": "#/components/schemas/Op"}},
                {"name": "limit", "required": false, "schema": {"type": "integer", "maximum": 10}},
            ],
            "result": {"schema": {"$ref": "#/components/schemas/View"}},
            "x-subscription": {"unsubscribe": "u", "item": {"types": ["a"], "schema": {"type": "string"}}},
        }],
        "components": {
            "errors": {"Gone": {"code": -1, "message": "gone"}},
            "schemas": {
                "Op": {"oneOf": [op("put"), op("delete")]},
                "View": {
                    "type": "object",
                    "properties": {
                        "id": {"type": "string"},
                        "state": {"type": "string", "enum": ["a", "b"]},
                        "parent": {"anyOf": [{"$ref": "#/components/schemas/View"}, {"type": "null"}]},
                    },
                    "required": ["id"],
                },
            },
        },
    })
}

/// Returns the breaks if the sample document holds `value` at `pointer`.
fn breaks_by(pointer: &str, value: Value) -> Vec<String> {
    let mut changed = sample_document();
    let (parent, key) = pointer.rsplit_once('/').unwrap();
    match changed.pointer_mut(parent).unwrap() {
        Value::Array(items) => items.insert(key.parse().unwrap(), value),
        object => object[key] = value,
    }
    openrpc::facts_of(&sample_document()).breaks(&openrpc::facts_of(&changed))
}

#[test]
fn additions_to_an_openrpc_document_pass() {
    let variant =
        json!({"type": "object", "properties": {"op": {"const": "add"}, "n": {}}, "required": ["n"]});
    for (pointer, value) in [
        ("/methods/0", json!({"name": "new", "params": [{"name": "p", "required": true}]})),
        ("/methods/0/params/2", json!({"name": "new", "required": false})),
        ("/methods/0/params/0/required", json!(false)),
        ("/methods/0/params/1/schema/maximum", json!(20)),
        ("/methods/0/examples", json!([1])),
        ("/components/errors/Gone/message", json!("reworded")),
        ("/components/schemas/Op/oneOf/0", variant),
        ("/components/schemas/Op/oneOf/0/properties/new", json!({"type": "string"})),
        ("/components/schemas/View/description", json!("reworded")),
        ("/components/schemas/View/properties/new", json!({"type": "string"})),
        ("/components/schemas/View/properties/state/enum/2", json!("c")),
        ("/components/schemas/View/required/1", json!("state")),
    ] {
        assert_breaks(&breaks_by(pointer, value), "");
    }
}

#[test]
fn removals_and_changes_in_an_openrpc_document_break() {
    let (view, op) = ("/components/schemas/View", "/components/schemas/Op/oneOf/0");
    let method = "/methods/0";
    for (base, pointer, value, expected) in [
        (method, "/name", json!("renamed"), "m: removed"),
        (method, "/params/1", json!({"name": "new"}), "m params.limit: lost `position 1`"),
        (method, "/params/2", json!({"name": "new", "required": true}), "m: now requires new"),
        (method, "/params/1/schema/type", json!("string"), "m params.limit: lost `type integer`"),
        (method, "/params/1/schema/maximum", json!(5), "m params.limit: now requires at most 5"),
        (method, "/x-subscription/item/types", json!([]), "m: lost `notifies \"a\"`"),
        (method, "/x-subscription/item/schema/type", json!("integer"), "m item: lost `type string`"),
        ("/components", "/errors/Gone/code", json!(-2), "error Gone: lost `code -1`"),
        (op, "/properties/op/const", json!("set"), "m params.op{op=\"put\"}: removed"),
        (view, "/properties", json!({"renamed": {}}), "m result.id: removed"),
        (view, "/required", json!([]), "m result.id: lost `always present`"),
        (view, "/properties/id/type", json!(["string", "null"]), "m result.id: now requires handling null"),
        (view, "/properties/state/enum", json!(["a"]), "m result.state: lost `value \"b\"`"),
    ] {
        assert_breaks(&breaks_by(&format!("{base}{pointer}"), value), expected);
    }
    let stricter = json!({"properties": {"op": {"const": "put"}, "n": {}}, "required": ["op", "n"]});
    let breaks = breaks_by("/components/schemas/Op", stricter);
    assert_breaks(&breaks, "m params.op{op=\"put\"}: now requires n");
}

/// Returns the breaks if `change` is applied to the subcommand of a sample parser.
fn breaks_after(change: fn(Command) -> Command) -> Vec<String> {
    let run = Command::new("run").alias("go").args([
        Arg::new("file"),
        Arg::new("mode").long("mode").short('m').env("MODE").default_value("a").value_parser(["a", "b"]),
        Arg::new("count").long("count").value_parser(clap::value_parser!(u32)),
        Arg::new("all").long("all").action(ArgAction::SetTrue),
    ]);
    let of = |run, compact| parser::facts_of(Command::new("w").subcommand(run), compact);
    of(run.clone(), true).breaks(&of(change(run), false))
}

#[test]
fn additions_to_a_parser_pass() {
    let changes: [fn(Command) -> Command; 6] = [
        |run| run.about("reworded").alias("new"),
        |run| run.arg(Arg::new("new").long("new").conflicts_with("all")).arg(Arg::new("second")),
        |run| run.subcommand(Command::new("new").arg(Arg::new("needed").required(true))),
        |run| run.mut_arg("mode", |arg| arg.value_parser(["a", "b", "c"])),
        |run| run.mut_arg("count", |arg| arg.value_parser(clap::value_parser!(String))),
        |run| run.mut_arg("all", |arg| arg.long("every").alias("all")),
    ];
    changes.into_iter().for_each(|change| assert_breaks(&breaks_after(change), ""));
}

#[test]
fn removals_and_changes_in_a_parser_break() {
    let breaks = |change: fn(Command) -> Command, expected| assert_breaks(&breaks_after(change), expected);
    breaks(|run| run.name("renamed"), "w run: removed");
    breaks(|run| run.alias(None), "w go: removed");
    breaks(|run| run.mut_arg("all", |arg| arg.long("every")), "w run --all: removed");
    breaks(|run| run.mut_arg("mode", |arg| arg.short(None)), "w run -m: removed");
    breaks(|run| run.mut_arg("all", |arg| arg.action(ArgAction::Set)), "w run --all: lost `flag`");
    breaks(|run| run.mut_arg("mode", |arg| arg.env("OTHER")), "w run --mode: lost `env MODE`");
    breaks(|run| run.mut_arg("mode", |arg| arg.default_value("b")), "w run --mode: lost `default a`");
    breaks(|run| run.mut_arg("mode", |arg| arg.value_parser(["a"])), "w run --mode: lost `accepts b`");
    breaks(
        |run| run.mut_arg("count", |arg| arg.value_parser(clap::value_parser!(u8))),
        "w run --count: lost `accepts 256`",
    );
    breaks(|run| run.mut_arg("file", |arg| arg.required(true)), "w run: now requires <1>");
    breaks(|run| run.arg(Arg::new("new").long("new").required(true)), "w run: now requires --new");
    breaks(
        |run| run.group(ArgGroup::new("one").args(["all", "count"]).required(true)),
        "w run: lost `runs with its required arguments`",
    );
    breaks(
        |run| run.mut_arg("all", |arg| arg.requires("count")),
        "w run --all: lost `needs no other optional argument`",
    );
    breaks(
        |run| run.mut_arg("all", |arg| arg.conflicts_with("count")),
        "w run --all: now requires the absence of w run --count",
    );
}
