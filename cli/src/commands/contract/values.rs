//! The input and output of methods on the command line: text, hex, or typed values in borsh.

use crate::context::Context;
use crate::error::CliError;
use crate::support::signing::find_account;
use crate::support::text;
use clap::ValueEnum as _;
use serde_json::Value;
use witan_rpc::encoding::write_hex;
use witan_types::{Account, PublicKey};

pub(super) const ARGUMENT_HELP: &str = "Value to append to the input in borsh, such as u128:5 or account:1; repeatable. \
    Types: u8 to u128, i8 to i128, bool, account (address, index or key file), string, bytes (hex, with its length), \
    raw (hex, as it is)";

#[derive(clap::Args, Debug)]
pub(super) struct Input {
    /// Input as text, or as hex if it starts with 0x [default: none]
    #[arg(allow_negative_numbers = true, conflicts_with = "args")]
    input: Option<String>,
    #[arg(long = "arg", value_name = "TYPE:VALUE", help = ARGUMENT_HELP)]
    args: Vec<String>,
}

impl Input {
    pub(super) fn bytes(&self, hex: bool, context: &Context) -> Result<Vec<u8>, CliError> {
        match &self.input {
            Some(input) => text::contract_input(input, hex).map_err(CliError::Usage),
            None => encode(&self.args, context),
        }
    }
}

/// The type of a value in borsh.
#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
pub(super) enum Type {
    U8,
    U16,
    U32,
    U64,
    U128,
    I8,
    I16,
    I32,
    I64,
    I128,
    Bool,
    Account,
    String,
    Bytes,
    Raw,
}

/// Concatenates arguments of the form `TYPE:VALUE`.
pub(super) fn encode(args: &[String], context: &Context) -> Result<Vec<u8>, CliError> {
    let mut input = Vec::new();
    for argument in args {
        let wrong = |why: String| CliError::Usage(format!("argument {argument:?}: {why}"));
        let typed =
            argument.split_once(':').and_then(|(name, it)| Some((Type::from_str(name, false).ok()?, it)));
        let (kind, value) = typed.ok_or_else(|| {
            wrong(format!("expected TYPE:VALUE, where TYPE is one of {}", names(Type::value_variants())))
        })?;
        input.extend(match kind {
            Type::Account => {
                find_account(value, "account:", context).map_err(|why| wrong(why.to_string()))?.0.0.to_vec()
            }
            _ => kind.write(value).ok_or_else(|| wrong(format!("expected {}", kind.expected())))?,
        });
    }
    Ok(input)
}

/// Decodes all of `bytes`. One type gives a value, and several give an array. Integers are decimal strings, as in the API.
pub(super) fn decode(types: &[Type], bytes: &[u8]) -> Result<Value, String> {
    let mut rest = bytes;
    let values: Option<Vec<Value>> = types.iter().map(|kind| kind.read(&mut rest)).collect();
    let values = values.filter(|_| rest.is_empty());
    let values = values.ok_or_else(|| format!("{} does not decode as {}", write_hex(bytes), names(types)))?;
    Ok(<[Value; 1]>::try_from(values).map_or_else(Value::Array, |[only]| only))
}

/// A decoded value on one line.
pub(super) fn show(value: &Value) -> String {
    match value {
        Value::Array(values) => values.iter().map(show).collect::<Vec<_>>().join(", "),
        Value::String(string) => witan_input::text::escape(string),
        other => other.to_string(),
    }
}

fn names(types: &[Type]) -> String {
    let names = types.iter().filter_map(Type::to_possible_value).map(|it| it.get_name().to_owned());
    names.collect::<Vec<_>>().join(",")
}

macro_rules! integers {
    ($($variant:ident $integer:ty),*) => {
        impl Type {
            /// Encodes any value but an account.
            fn write(self, value: &str) -> Option<Vec<u8>> {
                let sized = |bytes: &[u8]| Some([&u32::try_from(bytes.len()).ok()?.to_le_bytes(), bytes].concat());
                match self {
                    $(Type::$variant => Some(value.parse::<$integer>().ok()?.to_le_bytes().to_vec()),)*
                    Type::Bool => Some(vec![value.parse::<bool>().ok()?.into()]),
                    Type::String => sized(value.as_bytes()),
                    Type::Bytes => sized(&text::bytes(value, true).ok()?),
                    Type::Raw => text::bytes(value, true).ok(),
                    Type::Account => None,
                }
            }

            fn expected(self) -> String {
                match self {
                    $(Type::$variant => format!("a whole number from {} to {}", <$integer>::MIN, <$integer>::MAX),)*
                    Type::Bool => "true or false".into(),
                    Type::Bytes | Type::Raw => "an even number of hex digits".into(),
                    Type::String | Type::Account => "text".into(),
                }
            }

            fn read(self, rest: &mut &[u8]) -> Option<Value> {
                Some(match self {
                    $(Type::$variant => <$integer>::from_le_bytes(take(rest)?).to_string().into(),)*
                    Type::Bool => take(rest).filter(|[byte]| *byte <= 1).map(|[byte]| byte == 1)?.into(),
                    Type::Account => Account(PublicKey(take(rest)?)).to_string().into(),
                    Type::String => str::from_utf8(take_sized(rest)?).ok()?.into(),
                    Type::Bytes => write_hex(take_sized(rest)?).into(),
                    Type::Raw => write_hex(std::mem::take(rest)).into(),
                })
            }
        }
    };
}

integers!(U8 u8, U16 u16, U32 u32, U64 u64, U128 u128, I8 i8, I16 i16, I32 i32, I64 i64, I128 i128);

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}

fn take_sized<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = u32::from_le_bytes(take(rest)?) as usize;
    rest.split_off(..length)
}

#[cfg(test)]
mod tests;
