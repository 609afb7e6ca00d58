//! How bytes are written in JSON.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;
use std::fmt;
use std::ops::Deref;

/// The encoding of keys and values in a request and its response.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Encoding {
    /// `0x` and lowercase digits. Input may use either case.
    #[default]
    Hex,
    /// UTF-8 text.
    Utf8,
    /// Standard base64 with padding.
    Base64,
}

/// Text that is none of an encoding.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct EncodingError(pub String);

impl Encoding {
    /// The bytes that `text` stands for.
    ///
    /// # Errors
    /// If it is no text of this encoding.
    pub fn read(self, text: &str) -> Result<Vec<u8>, EncodingError> {
        match self {
            Encoding::Hex => read_hex(text),
            Encoding::Utf8 => Ok(text.as_bytes().to_vec()),
            Encoding::Base64 => {
                STANDARD.decode(text).map_err(|error| EncodingError(format!("invalid base64: {error}")))
            }
        }
    }

    /// The encoding in which all of these are written where this one is asked for: this one, or hex if it can't write one of
    /// them, as [`Encoding::Utf8`] can't write what is no text.
    pub fn for_all<'a>(self, all: impl IntoIterator<Item = &'a [u8]>) -> Encoding {
        let fits = self != Encoding::Utf8 || all.into_iter().all(|bytes| std::str::from_utf8(bytes).is_ok());
        if fits { self } else { Encoding::Hex }
    }

    /// The text that stands for `bytes`: hex where this encoding can't write them, so ask [`Encoding::for_all`] before.
    pub fn write(self, bytes: &[u8]) -> String {
        match self {
            Encoding::Hex => write_hex(bytes),
            Encoding::Base64 => STANDARD.encode(bytes),
            Encoding::Utf8 => std::str::from_utf8(bytes).map_or_else(|_| write_hex(bytes), str::to_owned),
        }
    }

    /// Describes the expected input for an error. A caller who sent plain text has usually overlooked `encoding`.
    pub(crate) fn expected_bytes(self) -> &'static str {
        match self {
            Encoding::Hex => "0x hex (for plain text, set `encoding` to utf8)",
            Encoding::Utf8 => "text",
            Encoding::Base64 => "base64 (for plain text, set `encoding` to utf8)",
        }
    }

    /// The name users give.
    pub fn name(self) -> &'static str {
        match self {
            Encoding::Hex => "hex",
            Encoding::Utf8 => "utf8",
            Encoding::Base64 => "base64",
        }
    }
}

/// `0x` and lowercase hex digits.
pub fn write_hex(bytes: &[u8]) -> String {
    let mut text = vec![0; 2 + bytes.len() * 2];
    if let Some((prefix, digits)) = text.split_first_chunk_mut::<2>() {
        *prefix = *b"0x";
        // The length fits by construction.
        hex::encode_to_slice(bytes, digits).unwrap_or_default();
    }
    String::from_utf8(text).unwrap_or_default()
}

/// The bytes of `0x` hex.
///
/// # Errors
/// If there is no `0x`, an odd number of digits, or something that is no digit.
pub fn read_hex(text: &str) -> Result<Vec<u8>, EncodingError> {
    if !text.starts_with("0x") {
        return Err(EncodingError("text without the 0x prefix".into()));
    }
    // Decoding takes the 0x itself.
    hex::decode(text).map_err(|error| EncodingError(format!("invalid hex: {error}")))
}

/// Bytes of state, a key or a value, with the encoding in which an answer writes them: hex unless
/// [`crate::Encoded::write_as`] says otherwise. They are read as hex, the encoding that [`crate::Client`] asks for.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Blob {
    bytes: Vec<u8>,
    encoding: Encoding,
}

impl Blob {
    /// The bytes.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The bytes themselves.
    pub fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }
}

/// Has the keys and values of one object written as asked, or all of them in hex if one of them can't be. The second is what
/// the object's own `encoding` has to say, and is returned then.
pub(crate) fn write_alike<'a>(
    blobs: impl IntoIterator<Item = &'a mut Blob>,
    asked: Encoding,
) -> Option<Encoding> {
    let mut blobs: Vec<&mut Blob> = blobs.into_iter().collect();
    let encoding = asked.for_all(blobs.iter().map(|blob| blob.bytes()));
    blobs.iter_mut().for_each(|blob| blob.encoding = encoding);
    (encoding != asked).then_some(encoding)
}

impl From<Vec<u8>> for Blob {
    fn from(bytes: Vec<u8>) -> Blob {
        Blob { bytes, encoding: Encoding::Hex }
    }
}

impl From<&[u8]> for Blob {
    fn from(bytes: &[u8]) -> Blob {
        Blob::from(bytes.to_vec())
    }
}

impl Deref for Blob {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

impl fmt::Debug for Blob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", String::from_utf8_lossy(&self.bytes))
    }
}

impl JsonSchema for Blob {
    fn schema_name() -> Cow<'static, str> {
        "Bytes".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": "string",
            "description": "The bytes of a key or value, in the request's `encoding` (lowercase 0x hex by default). An \
             `encoding` field in the same object overrides the request's.",
        })
    }
}

impl Serialize for Blob {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.encoding.write(&self.bytes))
    }
}

impl<'de> Deserialize<'de> for Blob {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        read_hex(&text).map(Blob::from).map_err(serde::de::Error::custom)
    }
}
