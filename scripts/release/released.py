#!/usr/bin/env python3
"""Builds the `witan` binary of a release, once, and prints its path.

    scripts/release/released.py target [--release 0.1.0] [--optimized]

The sources come from the git history. They get their own cargo target directory, because cargo identifies a workspace
crate by its relative path and would confuse the two checkouts. Only the binary is kept.
"""

import argparse
import fcntl
import json
import os
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
# The commit of each release, oldest first.
RELEASES = {"0.1.0": "e8f7685", "0.1.1": "c0e00f1", "0.1.2": "e5fddfc"}
# The upgrade test puts little load on this binary, so only cryptography and checksums are worth optimizing.
OPTIMIZED = ["curve25519-dalek", "ed25519-dalek", "ed25519-zebra", "sha2", "ring", "crc32c"]


def argument_parser(description: str | None) -> argparse.ArgumentParser:
    """Returns a parser of the build folder and the release."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", metavar="BUILD_FOLDER", type=Path)
    parser.add_argument("--release", choices=RELEASES, default=list(RELEASES)[-1], help="default: %(default)s")
    return parser


def export(commit: str, folder: Path) -> None:
    """Replaces `folder` with the released sources."""
    if subprocess.call(["git", "cat-file", "-e", f"{commit}^{{commit}}"], cwd=CHECKOUT, stderr=subprocess.DEVNULL) != 0:
        sys.exit(
            f"error: the released commit {commit} is not in this checkout's git history. "
            "In a shallow clone, run `git fetch --unshallow`. See CONTRIBUTING.md."
        )
    archive = subprocess.run(["git", "archive", commit], cwd=CHECKOUT, check=True, stdout=subprocess.PIPE).stdout
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)


def provide_rocksdb(source: Path) -> None:
    """Lets a release link this checkout's static RocksDB. It generates its own bindings, which takes libclang."""
    subprocess.run(["sh", CHECKOUT / "scripts/install/install-libclang.sh"], check=True, stdout=sys.stderr)
    settings = CHECKOUT / ".cargo/rocksdb.toml"
    library = settings.exists() and tomllib.loads(settings.read_text())["env"].get("ROCKSDB_RELEASE_LIBRARY")
    if library and Path(library).exists():
        folder = json.dumps(str(Path(library).parent), ensure_ascii=False)
        (source / ".cargo/rocksdb.toml").write_text(f'[env]\nROCKSDB_LIB_DIR = {folder}\nROCKSDB_STATIC = "1"\n')


@contextmanager
def locked(folder: Path) -> Iterator[None]:
    """Creates `folder` and locks it, since several checkouts may share one build folder."""
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def cargo(arguments: list[str], cwd: Path, target: Path, env: dict[str, str] | None = None) -> None:
    """Runs cargo with all of its output files in `target`, and exits if it fails."""
    folders = {"CARGO_TARGET_DIR": str(target), "CARGO_BUILD_BUILD_DIR": str(target)}
    command = ["cargo", *arguments]
    if subprocess.call(command, cwd=cwd, env=os.environ | folders | (env or {}), stdout=sys.stderr) != 0:
        sys.exit(f"error: `cargo {arguments[0]}` failed in {cwd}")


def config(settings: list[str]) -> list[str]:
    """Turns cargo settings into command line arguments."""
    return [f"--config={setting}" for setting in settings]


def build(commit: str, binary: Path, optimized: bool) -> None:
    """Compiles the released binary and moves it into place. An interrupted build resumes in the next run."""
    target = binary.parent / "build"
    print(f"compiling witan of {commit}, which takes minutes, once", file=sys.stderr)
    settings = ["profile.release.opt-level=0", "profile.release.codegen-units=16", "profile.release.strip=true"]
    settings += [f"profile.release.package.{name}.opt-level=2" for name in OPTIMIZED]
    overrides = [] if optimized else config(settings)
    # Below this checkout, the release would inherit cargo settings that turn off its way of linking RocksDB.
    with tempfile.TemporaryDirectory() as folder:
        source = Path(folder, "source")
        export(commit, source)
        provide_rocksdb(source)
        cargo(["build", "--release", "--locked", "-p", "witan", *overrides], source, target)
    (target / "release" / "witan").rename(binary)
    shutil.rmtree(target)


def main() -> None:
    parser = argument_parser(__doc__)
    parser.add_argument("--optimized", action="store_true", help="use the commit's own release profile, for benchmarks")
    args = parser.parse_args()
    commit = RELEASES[args.release]
    binary = args.folder.resolve() / f"released-{commit}" / ("witan-optimized" if args.optimized else "witan")
    with locked(binary.parent):
        if not binary.exists():
            build(commit, binary, args.optimized)
    print(binary)


if __name__ == "__main__":
    main()
