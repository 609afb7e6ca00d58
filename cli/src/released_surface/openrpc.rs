//! Flattens an OpenRPC document into facts. References are resolved, so schema names are not part of the surface.

use super::facts::Facts;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

type Schema = Map<String, Value>;

/// The side that writes the JSON that a schema describes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Request,
    Response,
}

/// Keywords that only annotate, and keywords that the walk interprets. Any other one is compared literally.
const ANNOTATIONS: [&str; 5] = ["description", "title", "examples", "deprecated", "default"];
const STRUCTURE: [&str; 7] =
    ["type", "const", "enum", "properties", "required", "items", "additionalProperties"];

pub(super) fn facts_of(document: &Value) -> Facts {
    let mut walk = Walk { document, facts: Facts::default(), open: Vec::new() };
    items(&document["methods"]).iter().for_each(|method| walk.method(method));
    for (name, error) in document["components"]["errors"].as_object().into_iter().flatten() {
        let subject = format!("error {name}");
        walk.facts.add(&subject, format!("code {}", error["code"]));
        for (field, value) in error["data"].as_object().into_iter().flatten() {
            let is_fixed = ["reason", "retryable"].contains(&field.as_str());
            walk.facts
                .add(&subject, if is_fixed { format!("{field} {value}") } else { format!("has {field}") });
        }
    }
    if let Some(schema) = document.pointer("/components/schemas/ErrorView") {
        walk.schema("error", schema, Side::Response);
    }
    walk.facts
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn field<'a>(schema: &'a Schema, name: &str) -> &'a Value {
    schema.get(name).unwrap_or(&Value::Null)
}

struct Walk<'a> {
    document: &'a Value,
    facts: Facts,
    /// The references being expanded, which ends the walk of a recursive schema.
    open: Vec<Value>,
}

impl Walk<'_> {
    fn method(&mut self, method: &Value) {
        let name = method["name"].as_str().unwrap();
        self.facts.add(name, format!("parameter structure {}", method["paramStructure"]));
        for (position, parameter) in items(&method["params"]).iter().enumerate() {
            let parameter_name = parameter["name"].as_str().unwrap();
            let path = format!("{name} params.{parameter_name}");
            self.facts.add(&path, format!("position {position}"));
            if parameter["required"] == true {
                self.facts.add(name, format!("requires {parameter_name}"));
            }
            self.schema(&path, &parameter["schema"], Side::Request);
        }
        self.schema(&format!("{name} result"), &method["result"]["schema"], Side::Response);
        for error in items(&method["errors"]) {
            // A method lists each code once. The errors that share one are compared under `components`.
            let error = self.document.pointer(error["$ref"].as_str().unwrap().trim_start_matches('#'));
            self.facts.add(name, format!("error {}", error.unwrap()["code"]));
        }
        if let Some(subscription) = method.get("x-subscription") {
            for key in ["unsubscribe", "notification", "transport"] {
                self.facts.add(name, format!("{key} {}", subscription[key]));
            }
            for kind in items(&subscription["item"]["types"]) {
                self.facts.add(name, format!("notifies {kind}"));
            }
            self.schema(&format!("{name} item"), &subscription["item"]["schema"], Side::Response);
        }
    }

    fn schema(&mut self, path: &str, schema: &Value, side: Side) {
        if self.open.contains(schema) {
            return self.facts.add(path, "recursive");
        }
        let depth = self.open.len();
        if schema.to_string().contains("\"$ref\"") {
            self.open.push(schema.clone());
        }
        let mut objects: BTreeMap<String, Vec<Schema>> = BTreeMap::new();
        for alternative in self.alternatives(schema) {
            self.scalar(path, &alternative, side);
            for (keyword, step) in [("items", "[]"), ("additionalProperties", ".*")] {
                match alternative.get(keyword) {
                    Some(Value::Bool(false)) if side == Side::Request => {
                        self.facts.add(&format!("{path}{}", tag(&alternative)), "requires known fields only");
                    }
                    Some(inner @ Value::Object(_)) => self.schema(&format!("{path}{step}"), inner, side),
                    _ => {}
                }
            }
            if alternative.contains_key("properties") {
                objects.entry(format!("{path}{}", tag(&alternative))).or_default().push(alternative);
            }
        }
        objects.iter().for_each(|(path, variants)| self.object(path, variants, side));
        self.open.truncate(depth);
    }

    /// The fields of the alternatives that no tag tells apart; usually there is one.
    fn object(&mut self, path: &str, variants: &[Schema], side: Side) {
        self.facts.add(path, "has fields");
        for variant in variants {
            for (name, schema) in field(variant, "properties").as_object().into_iter().flatten() {
                let inner = format!("{path}.{name}");
                self.schema(&inner, schema, side);
                let requires = |variant| items(field(variant, "required")).iter().any(|it| it == name);
                match side {
                    Side::Request if variants.iter().all(requires) => {
                        self.facts.add(path, format!("requires {name}"));
                    }
                    Side::Response if requires(variant) => self.facts.add(&inner, "always present"),
                    _ => {}
                }
            }
        }
    }

    /// The types, values and bounds of one alternative.
    fn scalar(&mut self, path: &str, schema: &Schema, side: Side) {
        let values: Vec<&Value> = items(field(schema, "enum")).iter().chain(schema.get("const")).collect();
        values.iter().for_each(|value| self.facts.add(path, format!("value {value}")));
        let mut types: Vec<&str> = items(field(schema, "type")).iter().filter_map(Value::as_str).collect();
        types.extend(field(schema, "type").as_str());
        if types.is_empty() && values.is_empty() {
            types.push("any");
        }
        for kind in types {
            if side == Side::Response {
                self.facts.add(path, format!("requires handling {kind}"));
            }
            if values.is_empty() && (side == Side::Request || kind != "null") {
                self.facts.add(path, format!("type {kind}"));
            }
        }
        for (keyword, value) in schema {
            let fact = match (keyword.as_str(), side) {
                ("default", Side::Request) => format!("default {value}"),
                (keyword, _) if ANNOTATIONS.contains(&keyword) || STRUCTURE.contains(&keyword) => continue,
                ("maximum", Side::Request) => format!("requires at most {value}"),
                ("minimum", Side::Request) => format!("requires at least {value}"),
                (_, Side::Request) => format!("requires {keyword} {value}"),
                (_, Side::Response) => format!("{keyword} {value}"),
            };
            self.facts.add(path, fact);
        }
    }

    /// The schema as a union of schemas without references or combinators at their top.
    fn alternatives(&self, schema: &Value) -> Vec<Schema> {
        let mut own = schema.as_object().cloned().unwrap_or_default();
        let mut factors: Vec<Vec<Schema>> = Vec::new();
        if let Some(reference) = own.remove("$ref") {
            let target = self.document.pointer(reference.as_str().unwrap().trim_start_matches('#'));
            factors.push(self.alternatives(target.unwrap()));
        }
        for union in ["oneOf", "anyOf"].map(|keyword| own.remove(keyword)).iter().flatten() {
            factors.push(items(union).iter().flat_map(|member| self.alternatives(member)).collect());
        }
        let all = own.remove("allOf").unwrap_or_default();
        factors.extend(items(&all).iter().map(|member| self.alternatives(member)));
        factors.iter().fold(vec![own], |product, factor| {
            product.iter().flat_map(|left| factor.iter().map(|right| merged(left, right))).collect()
        })
    }
}

fn merged(left: &Schema, right: &Schema) -> Schema {
    let mut both = left.clone();
    for (keyword, value) in right {
        match (both.entry(keyword).or_insert_with(|| value.clone()), value) {
            (Value::Object(fields), Value::Object(more)) => fields.extend(more.clone()),
            (Value::Array(names), Value::Array(more)) => names.extend(more.clone()),
            _ => {}
        }
    }
    both
}

/// The constant fields that name a variant, such as `{op="put"}`.
fn tag(schema: &Schema) -> String {
    let fields = field(schema, "properties").as_object().into_iter().flatten();
    fields.filter_map(|(name, schema)| Some(format!("{{{name}={}}}", schema.get("const")?))).collect()
}
