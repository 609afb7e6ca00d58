//! Key files: one Ed25519 key each, as JSON, readable only by the owner unless [`Access`] allows more.
//!
//! Devnet keys are stored in plaintext. All others are encrypted with XChaCha20-Poly1305 under a key derived from the
//! password by Argon2id (RFC 9106), with the file's public key as associated data.

mod access;
mod password;

pub use access::Access;
pub(crate) use access::read_secret;
pub use password::{Password, PasswordSource};

use crate::error::NodeError;
use argon2::{Algorithm, Argon2, Params, Version};
use chacha20poly1305::aead::{Aead as _, KeyInit as _, Payload};
use chacha20poly1305::{XChaCha20Poly1305, XNonce};
use serde::{Deserialize, Serialize};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use witan_types::{Hash, PublicKey, SecretKey};
use zeroize::{Zeroize, ZeroizeOnDrop, Zeroizing};

/// The maximum Argon2id cost that a key file may demand.
const MAX_STRETCH: Stretch = Stretch { memory_kib: 1024 * 1024, passes: 16, lanes: 16 };
/// The Argon2id cost for new files: RFC 9106's second recommendation (64 MiB, 3 passes, 4 lanes).
const STRETCH: Stretch = Stretch { memory_kib: 64 * 1024, passes: 3, lanes: 4 };

/// The only supported signature scheme.
const ED25519: &str = "ed25519";
const ARGON2ID: &str = "argon2id";
const XCHACHA20POLY1305: &str = "xchacha20poly1305";

/// A key file's content.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct KeyFile {
    scheme: String,
    public: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    seed: Option<SeedText>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    encrypted: Option<Encrypted>,
}

/// A seed as `0x` hex; wiped when dropped.
#[derive(Serialize, Deserialize, Zeroize, ZeroizeOnDrop)]
#[serde(transparent)]
struct SeedText(String);

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Encrypted {
    kdf: String,
    params: Stretch,
    salt: String,
    cipher: String,
    nonce: String,
    ciphertext: String,
}

/// Argon2id cost parameters.
#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug)]
#[serde(deny_unknown_fields)]
struct Stretch {
    memory_kib: u32,
    passes: u32,
    lanes: u32,
}

/// Generates a random key.
pub fn generate() -> SecretKey {
    SecretKey::from_seed(rand::random())
}

/// Writes an unencrypted key, for devnets. Never overwrites a file.
///
/// # Errors
/// If the file exists or cannot be written.
pub fn write_plain(path: &Path, secret: &SecretKey) -> Result<(), NodeError> {
    let seed = Some(SeedText(prefixed(Zeroizing::new(secret.seed()).as_slice())));
    let file = KeyFile { scheme: ED25519.into(), public: shown(secret), seed, encrypted: None };
    write(path, &file)
}

/// Writes a key encrypted with a password. Never overwrites a file.
///
/// # Errors
/// If the file exists or cannot be written.
pub fn write_encrypted(path: &Path, secret: &SecretKey, password: &Password) -> Result<(), NodeError> {
    let salt: [u8; 16] = rand::random();
    let nonce: [u8; 24] = rand::random();
    let public = shown(secret);
    let cipher = cipher(path, password, STRETCH, &salt)?;
    let seed = Zeroizing::new(secret.seed());
    let payload = Payload { msg: seed.as_slice(), aad: public.as_bytes() };
    let ciphertext =
        cipher.encrypt(&XNonce::from(nonce), payload).map_err(|_| refuse(path, "encryption failed"))?;
    let encrypted = Encrypted {
        kdf: ARGON2ID.into(),
        params: STRETCH,
        salt: prefixed(&salt),
        cipher: XCHACHA20POLY1305.into(),
        nonce: prefixed(&nonce),
        ciphertext: prefixed(&ciphertext),
    };
    write(path, &KeyFile { scheme: ED25519.into(), public, seed: None, encrypted: Some(encrypted) })
}

/// Reads the public key of a key file, which needs no password.
///
/// # Errors
/// If the file cannot be read, or other users have access to it.
pub fn read_public(path: &Path) -> Result<PublicKey, NodeError> {
    Ok(inspect(path, Access::Owner)?.0)
}

/// Returns whether a key file needs a password.
///
/// # Errors
/// If the file cannot be read, or other users have access to it.
pub fn is_encrypted(path: &Path) -> Result<bool, NodeError> {
    Ok(read(path, Access::Owner)?.encrypted.is_some())
}

/// Returns the public key of a key file, and whether the file needs a password.
///
/// # Errors
/// If the file can't be read, or its mode grants more than `access`.
pub fn inspect(path: &Path, access: Access) -> Result<(PublicKey, bool), NodeError> {
    let file = read(path, access)?;
    Ok((public_of(path, &file)?, file.encrypted.is_some()))
}

/// Loads a secret key. `password` is used only if the file is encrypted.
///
/// # Errors
/// If the file cannot be read, other users have access to it, the password is wrong, or the seed does not match the
/// public key.
pub fn load(path: &Path, password: &PasswordSource) -> Result<SecretKey, NodeError> {
    load_with(path, password, Access::Owner)
}

/// Loads a key like [`load`], from a file whose mode may grant `access`.
///
/// # Errors
/// As [`load`].
pub fn load_with(path: &Path, password: &PasswordSource, access: Access) -> Result<SecretKey, NodeError> {
    let file = read(path, access)?;
    let public = public_of(path, &file)?;
    let seed = match (&file.seed, &file.encrypted) {
        (Some(seed), None) => bytes::<32>(path, "seed", &seed.0)?,
        (None, Some(encrypted)) => decrypt(path, encrypted, &file.public, &password.candidates(path)?)?,
        _ => return Err(refuse(path, "it must contain exactly one of `seed` and `encrypted`")),
    };
    let secret = SecretKey::from_seed(*seed);
    if secret.public() != public {
        return Err(refuse(
            path,
            format!("its seed belongs to {}, not to the public key in the file", shown(&secret)),
        ));
    }
    Ok(secret)
}

fn decrypt(
    path: &Path,
    file: &Encrypted,
    public: &str,
    passwords: &[Password],
) -> Result<Zeroizing<[u8; 32]>, NodeError> {
    if file.kdf != ARGON2ID || file.cipher != XCHACHA20POLY1305 {
        return Err(refuse(
            path,
            format!("its kdf or cipher is unknown; this release supports {ARGON2ID} and {XCHACHA20POLY1305}"),
        ));
    }
    let salt = bytes::<16>(path, "salt", &file.salt)?;
    let nonce = bytes::<24>(path, "nonce", &file.nonce)?;
    let ciphertext = bytes::<48>(path, "ciphertext", &file.ciphertext)?;
    let mut opened = None;
    for password in passwords {
        let payload = Payload { msg: ciphertext.as_slice(), aad: public.as_bytes() };
        opened = cipher(path, password, file.params, salt.as_slice())?
            .decrypt(&XNonce::from(*nonce), payload)
            .ok();
        if opened.is_some() {
            break;
        }
    }
    let opened = opened.ok_or_else(|| refuse(path, "the password is wrong, or the file was modified"))?;
    let opened = Zeroizing::new(opened);
    let mut seed = Zeroizing::new([0; 32]);
    for (byte, source) in seed.iter_mut().zip(opened.iter()) {
        *byte = *source;
    }
    Ok(seed)
}

/// Derives the cipher from a password.
fn cipher(
    path: &Path,
    password: &Password,
    stretch: Stretch,
    salt: &[u8],
) -> Result<XChaCha20Poly1305, NodeError> {
    let Stretch { memory_kib, passes, lanes } = stretch;
    if memory_kib > MAX_STRETCH.memory_kib || passes > MAX_STRETCH.passes || lanes > MAX_STRETCH.lanes {
        return Err(refuse(
            path,
            format!("its kdf parameters {stretch:?} exceed the limit of {MAX_STRETCH:?}"),
        ));
    }
    let params = Params::new(memory_kib, passes, lanes, Some(32)).map_err(|error| refuse(path, error))?;
    let mut key = Zeroizing::new([0; 32]);
    Argon2::new(Algorithm::Argon2id, Version::V0x13, params)
        .hash_password_into(password.as_bytes(), salt, key.as_mut_slice())
        .map_err(|error| refuse(path, error))?;
    Ok(XChaCha20Poly1305::new(&(*key).into()))
}

fn read(path: &Path, access: Access) -> Result<KeyFile, NodeError> {
    let parsed = read_secret(path, access)?.json();
    parsed.map_err(|error| refuse(path, format!("invalid format: {}", error.redacted().details())))
}

fn write(path: &Path, file: &KeyFile) -> Result<(), NodeError> {
    let mut text = Zeroizing::new(serde_json::to_string_pretty(file).map_err(|error| refuse(path, error))?);
    text.push('\n');
    let opened = std::fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(path);
    let mut opened = opened.map_err(|error| match error.kind() {
        std::io::ErrorKind::AlreadyExists => NodeError::Exists { path: path.to_owned() },
        _ => NodeError::file("create", path)(error),
    })?;
    opened.write_all(text.as_bytes()).and_then(|()| opened.sync_all()).map_err(NodeError::file("write", path))
}

fn public_of(path: &Path, file: &KeyFile) -> Result<PublicKey, NodeError> {
    if file.scheme != ED25519 {
        return Err(refuse(path, format!("its scheme is unknown; this release supports {ED25519}")));
    }
    let key: Hash =
        file.public.parse().map_err(|_| refuse(path, "its public key is not 0x and 64 hex digits"))?;
    Ok(PublicKey(key.0))
}

fn bytes<const N: usize>(path: &Path, field: &str, text: &str) -> Result<Zeroizing<[u8; N]>, NodeError> {
    let mut bytes = Zeroizing::new([0; N]);
    // The decoder strips the `0x` prefix itself.
    let is_read = text.starts_with("0x") && hex::decode_to_slice(text, bytes.as_mut_slice()).is_ok();
    is_read
        .then_some(bytes)
        .ok_or_else(|| refuse(path, format!("its {field} is not 0x and {} hex digits", N * 2)))
}

fn prefixed(bytes: &[u8]) -> String {
    // Allocate the full length once: reallocation would leave copies of the secret in memory.
    let mut text = String::with_capacity(2 + bytes.len() * 2);
    text.push_str("0x");
    for byte in bytes {
        for half in [byte >> 4, byte & 15] {
            text.push(char::from_digit(u32::from(half), 16).unwrap_or_default());
        }
    }
    text
}

fn shown(secret: &SecretKey) -> String {
    Hash(secret.public().0).to_string()
}

fn refuse(path: &Path, why: impl ToString) -> NodeError {
    NodeError::Key { path: path.to_owned(), why: why.to_string() }
}

#[cfg(test)]
mod tests;
