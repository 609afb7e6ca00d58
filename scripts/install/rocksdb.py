#!/usr/bin/env python3
"""Provides RocksDB and its bindings to every cargo command of this checkout, through `.cargo/rocksdb.toml`.

    scripts/install/rocksdb.py BUILD_FOLDER [--release]

The release profile links a static library that is compiled here. The dev profile links conda-forge's shared library if
it can, and otherwise the same static one. See docs/decisions/0038-rocksdb-in-large-pieces.md.
"""

from __future__ import annotations

import argparse
import fcntl
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
CHECKOUT = HERE.parents[1]
SETTINGS = CHECKOUT / ".cargo/rocksdb.toml"
# The saved bindings and the compiler's options are for this platform.
PLATFORM = "x86_64-unknown-linux-gnu"
NO_CONDA_TOOL = 127


def output(*command: str | Path) -> str:
    return subprocess.run(command, cwd=CHECKOUT, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def crate_version() -> str:
    """Returns the version of librocksdb-sys, such as 0.19.0+11.8.1, which ends with that of RocksDB."""
    versions: list[str] = re.findall(r'"librocksdb-sys"\nversion = "(.*)"', (CHECKOUT / "Cargo.lock").read_text())
    return versions[0]


def static_library(build: Path, *options: str) -> Path:
    """Compiles the static library unless it exists or `--locate` is given, and returns its path."""
    return Path(output(sys.executable, HERE / "build-rocksdb.py", build, *options))


def shared_library(build: Path, version: str) -> Path:
    """Returns the place of conda-forge's library. It contains its own path, so a moved build folder needs a new one."""
    place = hashlib.sha256(bytes(build)).hexdigest()[:8]
    return build / "rocksdb" / f"conda-{version}-{place}" / "link/librocksdb.so"


def install_shared(library: Path, version: str) -> None:
    """Installs conda-forge's library if possible. It appears only once it is known to load."""
    prefix, unchecked = library.parents[1], library.with_suffix(".new")
    try:
        # The other variant links a second jemalloc.
        output("sh", HERE / "conda.sh", prefix, f"rocksdb={version}=*_default", "patchelf")
        library.parent.mkdir()
        # Programs record the SONAME. An absolute one spares every binary and test an rpath.
        patchelf = prefix / "bin/patchelf"
        output(patchelf, "--set-soname", library, "--output", unchecked, prefix / "lib/librocksdb.so")
        output(patchelf, "--set-rpath", prefix / "lib", "--force-rpath", unchecked)
        output(sys.executable, "-c", "import ctypes, sys; ctypes.CDLL(sys.argv[1]).rocksdb_open", unchecked)
        unchecked.rename(library)
    except (subprocess.CalledProcessError, OSError) as error:
        if getattr(error, "returncode", None) == NO_CONDA_TOOL and not prefix.exists():
            print("with micromamba, mamba or conda on PATH, RocksDB would not need compiling", file=sys.stderr)
        else:
            print("warning: conda-forge's RocksDB is not available, so it is built from source", file=sys.stderr)


def libraries(build: Path, version: str, needs_release: bool) -> tuple[Path, Path]:
    """Returns the libraries of the dev and the release profile. The second may be missing unless `needs_release`."""
    static, shared = static_library(build, "--locate"), shared_library(build, version)
    if not (needs_release or static.exists() or shared.exists()):
        install_shared(shared, version)
    if not static.exists() and (needs_release or not shared.exists()):
        static_library(build)
    return (shared if shared.exists() else static), static


def settings(bindings: Path, dev: Path, release: Path) -> str:
    """The first table replaces the build script of librocksdb-sys, and storage/build.rs reads the second."""

    def quoted(path: Path) -> str:
        return json.dumps(str(path), ensure_ascii=False)

    return (
        f"[target.{PLATFORM}.rocksdb]\nrustc-env = {{ OUT_DIR = {quoted(bindings)} }}\n\n"
        f"[env]\nROCKSDB_DEV_LIBRARY = {quoted(dev)}\nROCKSDB_RELEASE_LIBRARY = {quoted(release)}\n"
    )


def write_if_changed(path: Path, text: str) -> None:
    """Keeps the time of an unchanged file, from which cargo decides what to rebuild."""
    if not path.exists() or path.read_text(encoding="utf-8") != text:
        path.write_text(text, encoding="utf-8")


def provide(build: Path, needs_release: bool) -> None:
    for tool in ["cargo", "rustc", *os.environ.get("CXX", "c++").split()[:1]]:
        if not shutil.which(tool):
            sys.exit(f"error: {tool} is not installed: README.md lists the tools that a build needs")
    if "ROCKSDB_LIB_DIR" in os.environ or output("rustc", "--print", "host-tuple") != PLATFORM:
        # The crate's own build script runs instead.
        SETTINGS.unlink(missing_ok=True)
        if sys.platform == "linux":
            subprocess.run(["sh", HERE / "install-libclang.sh"], check=True)
        return
    version = crate_version()
    saved = HERE / f"librocksdb-sys-{version}.rs.in"
    if not saved.exists():
        sys.exit(f'error: {saved} is missing: see "Updating RocksDB" in CONTRIBUTING.md')
    # In the build folder, so that checkouts which share it also share the compiled crate.
    bindings = build / "rocksdb" / f"bindings-{version}"
    bindings.mkdir(parents=True, exist_ok=True)
    with (build / "rocksdb/lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        write_if_changed(bindings / "bindings.rs", saved.read_text(encoding="utf-8"))
        write_if_changed(SETTINGS, settings(bindings, *libraries(build, version.partition("+")[2], needs_release)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", metavar="BUILD_FOLDER", type=Path)
    parser.add_argument("--release", action="store_true", help="also provide the library of the release profile")
    arguments = parser.parse_args()
    try:
        provide(arguments.folder.resolve(), arguments.release)
    except subprocess.CalledProcessError as error:
        sys.exit(f"error: cannot provide RocksDB: `{' '.join(map(str, error.cmd))}` failed")


if __name__ == "__main__":
    main()
