#!/usr/bin/env python3
"""Writes the stored-data fixture of a release: node homes, and the answers that its binary gives from them.

    scripts/write-released-homes.py path/to/witan compat/data/RELEASE

The layout is described in compat/data/README.md. An existing fixture is never overwritten.
"""

import argparse
import hashlib
import io
import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path

from released_homes import answers, crash, history, version6
from released_homes.network import (
    ENGINES,
    USER_GROUPS,
    WITNESS,
    FixtureError,
    Json,
    Network,
    network_in,
    require,
    until,
)

NETWORK = "all-engines"
# Replaces the temporary directory in testnet.json.
PLACEHOLDER_DIR = "/srv/witan"
PASSWORD = "password of a test fixture"
CHECKSUMS = "SHA256SUMS"
# Link delay that opens a window between executing a block and sealing it.
LINK_DELAY_MS = 200


def pack(folder: Path, archive: Path) -> None:
    """Archives the regular files without logs, owners or times."""
    with tarfile.open(archive, "w:gz") as tar:
        for path in sorted(folder.rglob("*")):
            if not path.is_file() or path.name in ("node.log", "signer.log") or path.name.startswith("LOG"):
                continue
            content = path.read_bytes()
            if path.name == "testnet.json":
                require(all(node["pid"] is None for node in json.loads(content)["nodes"]), "a process id is left")
                content = content.replace(bytes(folder), PLACEHOLDER_DIR.encode())
            require(bytes(folder.parent) not in content, f"{path} names the temporary directory")
            entry = tarfile.TarInfo(str(path.relative_to(folder)))
            entry.size, entry.mode = len(content), path.stat().st_mode & 0o777
            tar.addfile(entry, io.BytesIO(content))


def write_expected(path: Path, expected: dict[str, Json]) -> None:
    """Writes JSON with one list item per line, which keeps the file small and searchable."""

    def text(value: Json) -> str:
        if isinstance(value, list):
            return "[\n" + ",\n".join(json.dumps(item, separators=(",", ":")) for item in value) + "\n]"
        return json.dumps(value)

    path.write_text("{\n" + ",\n".join(f'"{name}": {text(value)}' for name, value in expected.items()) + "\n}\n")


def set_clock_back(scratch: Path) -> None:
    """Makes child processes run in the past, so that the fixture's TTLs and timeouts have ended wherever it is used."""
    source, library = Path(__file__).parent / "released_homes/past_clock.c", scratch / "past_clock.so"
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, source], check=True)
    os.environ["LD_PRELOAD"] = str(library)


def start(network: Network) -> None:
    """Starts four validators that all host one shard of each engine."""
    engines = ",".join(f"{group}={engine}" for group, engine in zip(USER_GROUPS, ENGINES, strict=True))
    members = ",".join(f"{group}=n0+n1+n2+n3" for group in USER_GROUPS)
    shards = f"--shards {len(ENGINES)} --group-engines {engines} --group-nodes {members}"
    network.do(f"testnet up -d --permissioned --accounts 3 --port-base 0 {shards}")


def write_network(binary: Path, scratch: Path, out: Path) -> None:
    folder = scratch / NETWORK
    folder.mkdir()
    (folder / "password.txt").touch(0o600)
    (folder / "password.txt").write_text(PASSWORD + "\n")
    with network_in(binary, folder) as network:
        start(network)
        account = network.run("keys", "new", "--out", "account.key")["account"]
        accounts = [account, network.description()["accounts"][0]["address"]]
        tags = {group: network.tag(group) for group in USER_GROUPS}
        keys = [tag + name for tag in tags.values() for name in (*history.KEY_NAMES, "lease")] + [tags[1] + "large"]
        ids = history.write_first_half(network, tags, account)
        written = time.monotonic()
        applications = history.reconfigure(network)
        other_keys = ["brief", applications["protected"], applications["moved"], *applications["expiring"]]
        ids += history.write_leases_and_large_values(network, tags)
        version6.move_key_to_signer(network)
        applications["contract"], later_ids = version6.write_features(network, tags)
        ids += later_ids
        other_keys += [tag + "three-phase" for tag in tags.values()]
        applications["expiring"] += [tag + "lease" for tag in tags.values()]
        history.truncate_ledgers(network, tags, written)
        ids += history.write_second_half(network, tags, account)
        until("all blocks are sealed", network.is_sealed)
        network.do(f"export --out export --blocks .. --home local/{WITNESS}")
        truncated = answers.truncated_answers(network, keys)
        proofs = answers.collect_proofs(network, tags, ids)
        pending = crash.leave_pending(network, tags)
        network.call_all("fault_set", kind="line", line={"delayMs": LINK_DELAY_MS})
        imported = crash.interrupt_import(network, tags[2])
        last_id = crash.kill_before_seal(network, tags[2])
    out.mkdir()
    pack(folder, out / "homes.tar.gz")

    other_keys += [key for entry in pending for key in entry["keys"]]
    open_ids = [last_id, *(entry["txId"] for entry in pending)]
    with network_in(binary, folder) as network:
        offline = answers.offline_answers(network)
        network.run("testnet", "start", WITNESS)
        until("the witness has opened its groups", lambda: crash.has_opened(network))
        latest = answers.latest_queries(network, keys + other_keys, accounts, ids + open_ids)
        pinned = answers.pinned_queries(network, keys, accounts, ids)
        expected = {
            "witness": WITNESS,
            "account": account,
            "tags": list(tags.values()),
            "import": imported,
            "unsealed": crash.check_crash_state(network, pending, last_id),
            "pending": pending,
            "applications": applications,
            "snapshot": history.SNAPSHOT,
            "offline": offline,
            "proofs": proofs,
            "latest": answers.record(network, latest),
            "pinned": answers.without_participant_heights(answers.record(network, pinned)),
            "truncated": truncated,
        }
    write_expected(out / "expected.json", expected)


def write_genesis_files(binary: Path, scratch: Path, out: Path) -> None:
    """Writes genesis files that rely on defaults, and records the chain ids that the release gives them."""
    full = json.loads((scratch / NETWORK / "local/genesis.json").read_text())
    minimal = {name: full[name] for name in ("name", "timeMs", "validators", "balances")}
    minimal["groups"] = [{"id": group, "engine": ENGINES[0]} for group in (0, 1)]
    groups = [{"id": group, "engine": engine} for group, engine in enumerate(ENGINES)]
    groups[2]["members"] = [0, 1, 2]
    partial = minimal | {"permissioned": True, "groups": groups, "parameters": {"blockTimeMs": 100}}
    out.mkdir()
    chains = {}
    for name, genesis in {"minimal.json": minimal, "partial.json": partial}.items():
        (out / name).write_text(json.dumps(genesis, indent=2) + "\n")
        init = ["init", "--follower", "--plain", "--home", f"home-{name}", "--chain", str(out / name)]
        chains[name] = Network(binary, scratch).run(*init)["chain"]
    write_expected(out / "expected.json", chains)


def write_fixture(binary: Path, out: Path) -> None:
    checksums = out.parent / CHECKSUMS
    is_listed = checksums.exists() and f"  {out.name}/" in checksums.read_text()
    require(not out.exists() and not is_listed, f"the fixture {out.name} exists and is never rewritten: name a new one")
    require(os.access(binary, os.X_OK), f"{binary} is not an executable file")
    with tempfile.TemporaryDirectory(prefix="witan-") as temporary:
        scratch = Path(temporary).resolve()
        staged = scratch / "fixture"
        staged.mkdir()
        set_clock_back(scratch)
        write_network(binary, scratch, staged / NETWORK)
        write_genesis_files(binary, scratch, staged / "genesis")
        shutil.copytree(staged, out)
    with checksums.open("a") as listing:
        for path in sorted(path for path in out.rglob("*") if path.is_file()):
            listing.write(f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.relative_to(out.parent)}\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path, help="the witan binary of the release")
    parser.add_argument("out", type=Path, help="the folder to create, such as compat/data/COMMIT")
    arguments = parser.parse_args()
    try:
        write_fixture(arguments.binary.resolve(), arguments.out.resolve())
    except (FixtureError, OSError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
