"""Builds released commits, compares the working tree with them, and records new releases."""
