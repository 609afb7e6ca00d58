//! Typed storage. Keys have 1 to 160 bytes, and values at most 64 KiB.

use crate::codec::{decode, encode, encode_after};
use crate::{Error, env, sys};
use borsh::{BorshDeserialize, BorshSerialize};
use core::marker::PhantomData;

fn load<T: BorshDeserialize>(key: &[u8]) -> Option<T> {
    sys::get(key).map(|bytes| decode(&bytes).unwrap_or_else(|| env::fail(Error::BAD_STATE)))
}

/// One stored value.
#[derive(Debug)]
pub struct Item<T> {
    key: &'static [u8],
    value: PhantomData<fn() -> T>,
}

impl<T: BorshSerialize + BorshDeserialize> Item<T> {
    /// The value at this key, which must not start with the prefix of a [`Map`].
    pub const fn new(key: &'static [u8]) -> Self {
        Item { key, value: PhantomData }
    }

    /// The value. One that is not a `T` fails the call with [`Error::BAD_STATE`].
    pub fn get(&self) -> Option<T> {
        load(self.key)
    }

    /// Stores the value.
    pub fn set(&self, value: &T) {
        sys::put(self.key, &encode(value));
    }

    /// Removes the value, if there is one.
    pub fn remove(&self) {
        sys::delete(self.key);
    }
}

/// Stored values by key. A contract cannot list them, but clients can scan their prefix.
#[derive(Debug)]
pub struct Map<K, V> {
    prefix: &'static [u8],
    entries: PhantomData<fn(K) -> V>,
}

impl<K: BorshSerialize, V: BorshSerialize + BorshDeserialize> Map<K, V> {
    /// The values at this prefix followed by an encoded `K`, in at most 160 bytes. No map's prefix may start with another's.
    pub const fn new(prefix: &'static [u8]) -> Self {
        Map { prefix, entries: PhantomData }
    }

    /// The value of a key. One that is not a `V` fails the call with [`Error::BAD_STATE`].
    pub fn get(&self, key: &K) -> Option<V> {
        load(&encode_after(self.prefix, key))
    }

    /// Stores the value of a key.
    pub fn set(&self, key: &K, value: &V) {
        sys::put(&encode_after(self.prefix, key), &encode(value));
    }

    /// Removes a key, if it is present.
    pub fn remove(&self, key: &K) {
        sys::delete(&encode_after(self.prefix, key));
    }
}
