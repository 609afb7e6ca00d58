//! Checks the parser and the OpenRPC documents against every release in `compat/surface`. The parts of the surface that
//! need the binary are checked by the acceptance module of the same name.

mod facts;
mod openrpc;
mod parser;
mod tests;
