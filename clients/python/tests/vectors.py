"""The test vectors that the Rust crates and all clients share."""

import json
from pathlib import Path

from witan import SecretKey

REPOSITORY = Path(__file__).resolve().parents[3]


def lines(path):
    return [line for line in (REPOSITORY / path).read_text().splitlines() if not line.startswith("#")]


def vector(name):
    return bytes.fromhex("".join(lines(f"types/vectors/{name}.hex")))


def light(name):
    return json.loads((REPOSITORY / f"light/vectors/{name}.json").read_text())


def document(name):
    return json.loads((REPOSITORY / f"cli/src/commands/verify/vectors/{name}.json").read_text())


def secret(byte):
    return SecretKey(bytes([byte]) * 32)
