#!/usr/bin/env python3
"""Compiles RocksDB before cargo would, in a fraction of the time.

    scripts/install/build-rocksdb.py target [--locate]

Its crate compiles 340 files one by one, and most of that time goes into reading the same headers for each. RocksDB can as well be compiled
in a few large pieces. This does so with the sources and the options of the crate, once for each version, into `rocksdb/` in the build
folder, and prints the library's path for rocksdb.py. With --locate, it only prints the path.
"""

import hashlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

CHECKOUT = pathlib.Path(__file__).resolve().parents[2]
# As many as keep a piece below one GB of memory.
PIECES = 24
PLATFORM = "x86_64-unknown-linux-gnu"

# Those of the crate's build script, with what `.cargo/config.toml` says of the processor. RocksDB's own releases are built with -O2. It goes into
# programs alone, so no function can be replaced from outside and each may be inlined; and nobody reads the counters that each thread would keep.
OPTIONS = """-O2 -ffunction-sections -fdata-sections -fPIE -w -std=c++20 -include cstdint -march=x86-64-v2 -mpclmul
    -DNPERF_CONTEXT -DNIOSTATS_CONTEXT
    -DNDEBUG -DHAVE_ALIGNED_NEW -DHAVE_UINT128_EXTENSION -DOS_LINUX -DROCKSDB_PLATFORM_POSIX -DROCKSDB_LIB_IO_POSIX
    -DROCKSDB_SCHED_GETCPU_PRESENT -DROCKSDB_AUXV_GETAUXVAL_PRESENT -DROCKSDB_FALLOCATE_PRESENT -DROCKSDB_RANGESYNC_PRESENT""".split()


def crates():
    """The folder of each crate that the workspace is built from, by name."""
    command = ["cargo", "metadata", "--locked", "--format-version", "1", "--filter-platform", PLATFORM]
    packages = json.loads(subprocess.run(command, cwd=CHECKOUT, check=True, stdout=subprocess.PIPE).stdout)["packages"]
    return {package["name"]: pathlib.Path(package["manifest_path"]).parent for package in packages}


def pieces(source):
    """The files of the library in pieces of about one size, each in the order of the list."""
    files = (source / "rocksdb_lib_sources.txt").read_text().split()
    # The crate has a version of this one that is complete.
    files = [file for file in files if file != "util/build_version.cc"]
    sizes = [(source / "rocksdb" / file).stat().st_size for file in files]
    result, before = [[] for _ in range(PIECES)], 0
    for file, size in zip(files, sizes):
        result[before * PIECES // sum(sizes)].append("rocksdb/" + file)
        before += size
    return [*result, ["build_version.cc"]]


def build(compiler, source, includes, library):
    """Compiles the sources into a library, which is there as a whole or not at all."""
    library.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=library.parent) as folder:

        def compile_piece(numbered):
            number, files = numbered
            piece = pathlib.Path(folder, "%d.cc" % number)
            piece.write_text("".join('#include "%s"\n' % file for file in files))
            output = piece.with_suffix(".o")
            subprocess.run([*compiler, *OPTIONS, *includes, "-c", piece, "-o", output], cwd=source, check=True)
            return output

        parts, objects, started = pieces(source), [], time.monotonic()
        with ThreadPoolExecutor(os.cpu_count()) as workers:
            for output in workers.map(compile_piece, enumerate(parts)):
                objects.append(output)
                elapsed = divmod(round(time.monotonic() - started), 60)
                print("   RocksDB: %d of %d parts after %d min %d s" % (len(objects), len(parts), *elapsed), file=sys.stderr)
        whole = pathlib.Path(folder, library.name)
        subprocess.run(["ar", "crs", whole, *objects], check=True)
        whole.rename(library)


def main(build_folder, *options):
    source = crates()["librocksdb-sys"]
    folders = [source, source / "rocksdb", source / "rocksdb" / "include"]
    includes = ["-I%s" % folder for folder in folders]
    compiler = os.environ.get("CXX", "c++").split()
    version = subprocess.run([*compiler, "--version"], check=True, stdout=subprocess.PIPE).stdout
    name = hashlib.sha256(repr((source.name, version, OPTIONS)).encode()).hexdigest()[:16]
    library = pathlib.Path(build_folder).resolve() / "rocksdb" / name / "librocksdb.a"
    if not library.exists() and "--locate" not in options:
        print("compiling RocksDB, which takes minutes, once", file=sys.stderr)
        build(compiler, source, includes, library)
    print(library)


if __name__ == "__main__":
    main(*sys.argv[1:])
