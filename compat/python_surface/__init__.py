"""Compares the interface of a Python package with the releases in `compat/surface`."""
