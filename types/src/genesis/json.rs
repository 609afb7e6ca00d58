//! Serde adapters for the keys, accounts and amounts in genesis JSON.

/// 32-byte values as `0x` hex in JSON.
pub(crate) mod hex32 {
    use crate::crypto::PublicKey;
    use crate::hash::Hash;
    use crate::ids::NodeId;
    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};

    pub(crate) trait Bytes32 {
        fn bytes(&self) -> [u8; 32];
        fn from_bytes(bytes: [u8; 32]) -> Self;
    }

    impl Bytes32 for PublicKey {
        fn bytes(&self) -> [u8; 32] {
            self.0
        }
        fn from_bytes(bytes: [u8; 32]) -> Self {
            PublicKey(bytes)
        }
    }

    impl Bytes32 for NodeId {
        fn bytes(&self) -> [u8; 32] {
            self.0.0
        }
        fn from_bytes(bytes: [u8; 32]) -> Self {
            NodeId(Hash(bytes))
        }
    }

    pub(crate) fn serialize<T: Bytes32, S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&Hash(value.bytes()))
    }

    pub(crate) fn deserialize<'de, T: Bytes32, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse::<Hash>().map(|hash| T::from_bytes(hash.0)).map_err(D::Error::custom)
    }
}

/// Lists of 32-byte values, each as `0x` hex in JSON.
pub(crate) mod hex32_list {
    use super::hex32::Bytes32;
    use crate::hash::Hash;
    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};

    pub(crate) fn serialize<T: Bytes32, S: Serializer>(
        values: &[T],
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(values.iter().map(|value| Hash(value.bytes()).to_string()))
    }

    pub(crate) fn deserialize<'de, T: Bytes32, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Vec<T>, D::Error> {
        let texts = Vec::<String>::deserialize(deserializer)?;
        let read =
            |text: &String| text.parse::<Hash>().map(|hash| T::from_bytes(hash.0)).map_err(D::Error::custom);
        texts.iter().map(read).collect()
    }
}

/// Key prefixes as `0x` hex in JSON.
pub(crate) mod hex_prefix {
    use crate::transaction::MAX_KEY_BYTES;
    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(prefix: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&format_args!("0x{}", hex::encode(prefix)))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
        let text = String::deserialize(deserializer)?;
        let prefix = text.strip_prefix("0x").and_then(|digits| hex::decode(digits).ok());
        let invalid = || D::Error::custom(format!("a prefix is 0x and at most {MAX_KEY_BYTES} bytes in hex"));
        prefix.filter(|prefix| prefix.len() <= MAX_KEY_BYTES).ok_or_else(invalid)
    }
}

/// Values that are written as text in JSON.
pub(crate) mod text {
    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};
    use std::fmt;
    use std::str::FromStr;

    pub(crate) fn serialize<T: fmt::Display, S: Serializer>(
        value: &T,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_str(value)
    }

    pub(crate) fn deserialize<'de, T: FromStr<Err: fmt::Display>, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<T, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

/// Lists of values, each as a string in JSON.
pub(crate) mod text_list {
    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};
    use std::fmt;
    use std::str::FromStr;

    pub(crate) fn serialize<T: fmt::Display, S: Serializer>(
        values: &[T],
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(values.iter().map(ToString::to_string))
    }

    pub(crate) fn deserialize<'de, T: FromStr<Err: fmt::Display>, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Vec<T>, D::Error> {
        let texts = Vec::<String>::deserialize(deserializer)?;
        texts.iter().map(|text| text.parse().map_err(D::Error::custom)).collect()
    }
}
