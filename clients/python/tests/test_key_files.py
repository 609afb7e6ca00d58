"""Keys in the formats that `witan keys` and OpenSSL write."""

import json
import os
import subprocess
import sys
import traceback

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed25519, x25519

from network import ENVIRONMENT
from witan import SecretKey

SEED = bytes(range(200, 232))
KEY = SecretKey(SEED)
PASSWORD = " gehe\u00efm 42"
# From RFC 8410, section 10.3.
RFC_PEM = """-----BEGIN PRIVATE KEY-----
MC4CAQAwBQYDK2VwBCIEINTuctv5E1hK1bbY8fdp+K06/nwoy/HU++CXqI9EdVhC
-----END PRIVATE KEY-----"""


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    folder = tmp_path_factory.mktemp("keys")
    (folder / "seed").write_text(SEED.hex())
    (folder / "password").write_text(PASSWORD + "\n", encoding="utf-8")
    for line in (
        "import seed --out plain --plain",
        "import seed --out encrypted --password-file password",
        "export plain --out pem",
        "export plain --out hex --format hex",
    ):
        subprocess.run([os.environ["WITAN"], "keys", *line.split()], cwd=folder, env=ENVIRONMENT, check=True)
    return folder


def refusal(load, *arguments):
    """Returns the error's message, having checked that neither it nor a chained error holds a secret."""
    with pytest.raises(ValueError) as caught:
        load(*arguments)
    error = caught.value
    assert error.__context__ is None
    shown = "".join(traceback.format_exception_only(error)) + repr(error)
    assert SEED.hex()[8:24] not in shown and PASSWORD not in shown
    return str(error)


def pem_of(key, encryption=None):
    encryption = encryption or serialization.NoEncryption()
    return key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, encryption)


@pytest.mark.parametrize("name", ["seed", "hex", "pem", "plain", "encrypted"])
def test_each_format_loads(files, name):
    assert SecretKey.from_file(files / name, PASSWORD).public_key == KEY.public_key


@pytest.mark.parametrize("name", ["hex", "pem", "plain"])
def test_editors_and_terminals_do_not_spoil_a_key(files, name):
    text = (files / name).read_text()
    padded = "\n\n" + "".join(f"  {line}\t\u00a0\r\n\r\n" for line in text.splitlines())
    for content in (
        padded,
        "\ufeff" + text,
        text.encode("utf-8-sig"),
        padded.encode("utf-16"),
        text.replace("\n", "\r"),
    ):
        assert SecretKey.parse(content).public_key == KEY.public_key


def test_other_tools_keys_load():
    assert SecretKey.parse(RFC_PEM).public_key.hex().startswith("19bf44096984cdfe")
    assert SecretKey.parse("0X" + SEED.hex().upper()).public_key == KEY.public_key


def test_a_damaged_key_is_refused_without_showing_it(files):
    plain, pem = (files / "plain").read_text(), (files / "pem").read_text()
    encrypted_pem = pem_of(ed25519.Ed25519PrivateKey.generate(), serialization.BestAvailableEncryption(b"password"))
    for content, expected in [
        ("", "64 hex digits"),
        (SEED.hex()[:-1], "64 hex digits"),
        (SEED.hex() + " " * 20_000, "at most 16384 bytes"),
        (SEED, "64 hex digits"),
        (plain[:-3], "not valid JSON"),
        ('{"a":' + "[" * 10_000, "not valid JSON"),
        (plain.replace("ed25519", SEED.hex()), "scheme"),
        (plain.replace(SEED.hex(), SEED.hex()[:-2]), "seed is not 0x and 64"),
        (plain.replace(KEY.public_key.hex(), SEED.hex()), "does not belong"),
        (plain.replace('"seed"', '"other"'), "exactly one"),
        (pem.replace("MC4", "MC"), "not an Ed25519"),
        (pem_of(x25519.X25519PrivateKey.generate()), "not an Ed25519"),
        (encrypted_pem, "openssl pkey"),
    ]:
        assert expected in refusal(SecretKey.parse, content)
    for mistaken in (SEED.hex(), plain, pem):
        assert "SecretKey.parse" in refusal(SecretKey.from_file, mistaken)
    with pytest.raises(FileNotFoundError, match="missing"):
        SecretKey.from_file(files / "missing")


def test_an_encrypted_file_needs_its_password_its_public_key_and_a_bounded_cost(files):
    text = (files / "encrypted").read_text()
    assert "pass its password" in refusal(SecretKey.parse, text)
    assert "password is wrong" in refusal(SecretKey.parse, text, PASSWORD + "!")
    assert "was modified" in refusal(SecretKey.parse, text.replace(KEY.public_key.hex(), "11" * 32), PASSWORD)
    assert "kdf must be" in refusal(SecretKey.parse, text.replace("argon2id", "argon2d"), PASSWORD)
    for cost in ({"memory_kib": 2**20 + 1}, {"passes": 17}, {"lanes": 17}, {"passes": 0}, {"memory_kib": 8}):
        file = json.loads(text)
        file["encrypted"]["params"] |= cost
        assert "exceed the limit" in refusal(SecretKey.parse, json.dumps(file), PASSWORD)


def test_only_pem_and_encrypted_files_need_the_extra(files, monkeypatch):
    for module in [name for name in sys.modules if name.startswith("cryptography")] + ["cryptography"]:
        monkeypatch.setitem(sys.modules, module, None)
    assert [SecretKey.from_file(files / name).address for name in ("hex", "plain")] == [KEY.address] * 2
    for name in ("pem", "encrypted"):
        with pytest.raises(ImportError, match="extra `keys`"):
            SecretKey.from_file(files / name, PASSWORD)
