//! The SDK's tests, in one binary.

mod host;
mod names;
mod template;
