//! The SDK's tests, in one binary.

mod host;
mod template;
