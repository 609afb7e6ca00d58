//! JSON of any form, as strangers send it.
//!
//! `serde_json::Value` must not be read from what a stranger says. With its feature `raw_value`, which jsonrpsee needs, it takes the
//! text under an object's first key `$serde_json::private::RawValue` for JSON and reads that too, as deep again and on the same stack:
//! 100 KB that are nested so end the process.

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Serialize;
use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::fmt;
use witan_input::json::{MAX_TOKENS, check_tokens};

/// Any JSON. What an object's keys are called changes nothing, and it is nested as deep as its reader allows: 128 for `serde_json`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(transparent)]
pub struct AnyJson(pub Value);

impl<'de> Deserialize<'de> for AnyJson {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize(deserializer).map(AnyJson)
    }
}

/// That of any JSON.
impl JsonSchema for AnyJson {
    fn inline_schema() -> bool {
        Value::inline_schema()
    }

    fn schema_name() -> Cow<'static, str> {
        Value::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        Value::json_schema(generator)
    }
}

/// Returns a stranger's JSON if it has few enough tokens to be parsed.
///
/// # Errors
/// If it has not.
pub(crate) fn bounded(json: &str) -> serde_json::Result<&str> {
    check_tokens(json, MAX_TOKENS).map(|()| json).map_err(|flaw| serde_json::Error::custom(flaw.message))
}

/// Reads any JSON.
///
/// # Errors
/// The deserializer's.
pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
    deserializer.deserialize_any(AnyVisitor)
}

/// Reads an object with any fields.
///
/// # Errors
/// The deserializer's, or that it is none.
pub(crate) fn object<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Map<String, Value>, D::Error> {
    match deserialize(deserializer)? {
        Value::Object(fields) => Ok(fields),
        _ => Err(D::Error::custom("expected an object")),
    }
}

struct AnyVisitor;

impl<'de> Visitor<'de> for AnyVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any JSON")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, text: &str) -> Result<Value, E> {
        Ok(text.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut read = Vec::new();
        while let Some(AnyJson(item)) = items.next_element()? {
            read.push(item);
        }
        Ok(Value::Array(read))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Value, A::Error> {
        let mut read = Map::new();
        while let Some((name, AnyJson(value))) = fields.next_entry()? {
            read.insert(name, value);
        }
        Ok(Value::Object(read))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_what_was_written_whatever_keys_are_called() {
        let text = r#"{"":null,"$serde_json::private::RawValue":"[1]","a":[true,-1,18446744073709551615,0.5,"\u00e9",[],{}]}"#;
        let AnyJson(read) = serde_json::from_str(text).unwrap();
        assert_eq!(read.to_string(), text.replace("\\u00e9", "é"));
        let alone = r#"{"$serde_json::private::RawValue":"[1]"}"#;
        assert_eq!(serde_json::from_str::<AnyJson>(alone).unwrap().0.to_string(), alone);
        assert!(serde_json::from_str::<AnyJson>(&"[".repeat(200)).is_err());
    }
}
