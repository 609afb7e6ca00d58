"""Proof verification: the counterpart of the `light` crate."""
