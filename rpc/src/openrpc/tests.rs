use super::*;
use crate::method::{Arguments, Method};
use serde_json::Map;
use std::collections::BTreeSet;

/// Every object with a `$ref` in a document.
fn references<'a>(value: &'a Value, found: &mut Vec<&'a Map<String, Value>>) {
    match value {
        Value::Object(fields) => {
            found.extend(fields.contains_key("$ref").then_some(fields));
            fields.values().for_each(|value| references(value, found));
        }
        Value::Array(items) => items.iter().for_each(|item| references(item, found)),
        _ => {}
    }
}

#[test]
fn every_reference_leads_to_something() {
    let document = document();
    let mut found = Vec::new();
    references(&document, &mut found);
    assert!(found.len() > 100, "the document is full of references: {}", found.len());
    for reference in found {
        assert!(resolve(&document, &reference["$ref"]).is_some(), "{reference:?} leads nowhere");
    }
}

fn resolve<'a>(document: &'a Value, reference: &Value) -> Option<&'a Value> {
    document.pointer(reference.as_str()?.strip_prefix('#')?)
}

#[test]
fn no_reference_has_siblings() {
    for document in [document(), admin_document()] {
        let mut found = Vec::new();
        references(&document, &mut found);
        assert!(!found.is_empty());
        found.iter().for_each(|reference| assert_eq!(reference.len(), 1, "{reference:?}"));
    }
}

#[test]
fn a_method_lists_each_of_its_error_codes_once() {
    for document in [document(), admin_document()] {
        let code = |error: &Value| resolve(&document, &error["$ref"]).unwrap()["code"].as_i64().unwrap();
        let mut listed = BTreeSet::new();
        for method in document["methods"].as_array().unwrap() {
            let errors = method["errors"].as_array().unwrap();
            let codes: BTreeSet<i64> = errors.iter().map(code).collect();
            assert_eq!(codes.len(), errors.len(), "{}", method["name"]);
            listed.extend(codes);
        }
        for name in ERRORS {
            assert!(listed.contains(&code(&reference(name))), "no method has the code of {name}");
        }
    }
}

#[test]
fn only_a_draft_may_omit_the_fields_that_have_defaults() {
    let document = document();
    let required = |name: &str| document["components"]["schemas"][name]["required"].clone();
    assert_eq!(required("TransactionDraft"), json!(["signer"]));
    assert_eq!(required("UnsignedTransaction"), json!(["chain", "signer", "salt", "expiresAtMs"]));
}

/// Whether a method reads its own example.
fn reads_its_example<M: Method>() {
    let described = M::describe(&mut SchemaSettings::draft2020_12().into_generator());
    let example: Map<String, Value> = serde_json::from_value(described.example).unwrap();
    let json = serde_json::to_string(&example).unwrap();
    let read = Arguments::split(Some(&json), M::NAMES).and_then(|arguments| M::read(&arguments));
    assert!(read.is_ok(), "{}: {:?}", described.name, read.err());
}

#[test]
fn every_example_is_what_its_method_reads() {
    macro_rules! read {
        ($request:ident) => {
            reads_its_example::<$request>();
        };
    }
    {
        use crate::methods::*;
        for_every_method!(read);
    }
    {
        use crate::subscriptions::*;
        for_every_subscription!(read);
    }
    {
        use crate::methods::admin::{for_every_method as for_every_admin_method, *};
        for_every_admin_method!(read);
    }
}

#[test]
fn every_method_says_what_its_answer_looks_like() {
    for method in document()["methods"].as_array().unwrap() {
        let schema = &method["result"]["schema"];
        let free_form = schema == &serde_json::json!(true);
        let is_subscription = method["name"].as_str().unwrap().contains("ubscribe");
        let typed = if is_subscription { schema["type"].is_string() } else { schema["$ref"].is_string() };
        assert!(typed || (free_form && method["name"] == "rpc.discover"), "{method}");
    }
}
