#!/usr/bin/env python3
"""Compares the public Rust API of every library crate with the released commit.

    scripts/api-check.py target

cargo-semver-checks compares rustdoc's JSON of the two sides. This script produces that JSON in one cargo run per side,
caches the released side, and accepts the additions that CONTRIBUTING.md allows. It also compiles
`compat/released-program` against the released crates, so that nobody can adapt that program to a breaking change.
"""

import hashlib
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

from released import CHECKOUT, COMMIT, cargo, config, export, locked
from rustdoc_merge import merge

# Must read the JSON format of the workspace's Rust version.
TOOL_VERSION = "0.51.0"
CRATES = ["types", "consensus", "ledger", "replica", "light", "storage", "p2p", "rpc", "node", "testnet"]
# The crates inside `testnet/`, whose items `witan-testnet` re-exports.
TESTNET_PARTS = ["checks", "sim", "localnet", "loadgen"]
PROGRAM = Path("compat/released-program")
EXTENSIBLE = Path("compat/extensible-structs.txt")
# JSON output is unstable, hence RUSTC_BOOTSTRAP. The lints need private items to see private fields.
RUSTDOC = {
    "RUSTC_BOOTSTRAP": "1",
    "RUSTDOCFLAGS": "-Zunstable-options --output-format=json --document-private-items --document-hidden-items "
    "--cap-lints=allow",
}


def install_tool(folder: Path) -> Path:
    """Installs cargo-semver-checks unless it is there. Unoptimized, since compiling it takes longer than running it."""
    root = folder / f"cargo-semver-checks-{TOOL_VERSION}"
    tool = root / "bin" / "cargo-semver-checks"
    if not tool.exists():
        print("compiling cargo-semver-checks, which takes minutes, once", file=sys.stderr)
        settings = ["opt-level=0", "lto=false", "codegen-units=16", "strip=true"]
        arguments = ["install", "--locked", f"cargo-semver-checks@{TOOL_VERSION}", f"--root={root}"]
        cargo([*arguments, *config([f"profile.release.{setting}" for setting in settings])], CHECKOUT, root / "target")
        shutil.rmtree(root / "target")
    return tool


def parts(workspace: Path) -> list[str]:
    """Returns the parts of `witan-testnet` that this workspace has. The released one has none."""
    return [part for part in TESTNET_PARTS if (workspace / "testnet" / part).is_dir()]


def profile(workspace: Path) -> list[str]:
    """Returns a profile under which workspaces share dependencies in one target directory, but not their crates.

    Cargo would take one workspace's crates for another's, unless their profiles differ. `codegen-units` makes them
    differ and has no other effect here.
    """
    units = 256 + int.from_bytes(hashlib.sha256(bytes(workspace)).digest()[:3])
    settings = ['inherits="release"', "opt-level=0", f"codegen-units={units}"]
    settings += ['package."*".codegen-units=16', "build-override.codegen-units=16"]
    # Named per crate, since the release profile overrides some of them.
    settings += [f"package.witan-{crate}.codegen-units={units}" for crate in CRATES + parts(workspace)]
    return ["--profile=api", *config([f"profile.api.{setting}" for setting in settings])]


def document(workspace: Path, target: Path, output: Path) -> None:
    """Writes rustdoc's JSON of every crate into `output`, which appears as a whole or not at all."""
    shutil.rmtree(target / "doc", ignore_errors=True)
    packages = [f"--package=witan-{crate}" for crate in CRATES + parts(workspace)]
    cargo(["doc", "--locked", "--no-deps", "--lib", *packages, *profile(workspace)], workspace, target, RUSTDOC)
    if parts(workspace):
        files = [target / "doc" / f"witan_{crate}.json" for crate in ["testnet", *parts(workspace)]]
        facade, *documents = (json.loads(file.read_text()) for file in files)
        files[0].write_text(json.dumps(merge(facade, documents)))
    shutil.rmtree(output, ignore_errors=True)
    (target / "doc").rename(output)


def check_program(source: Path, target: Path) -> None:
    """Compiles this checkout's released program in the released workspace."""
    shutil.rmtree(source / PROGRAM, ignore_errors=True)
    shutil.copytree(CHECKOUT / PROGRAM, source / PROGRAM, copy_function=shutil.copy)
    manifest = source / "Cargo.toml"
    if str(PROGRAM) not in manifest.read_text():
        manifest.write_text(manifest.read_text().replace("members = [", f'members = ["{PROGRAM}", '))
    print(f"{PROGRAM} is frozen and must compile against {COMMIT}; see CONTRIBUTING.md", file=sys.stderr)
    cargo(["check", "--tests", "--package=witan-released-program", *profile(source)], source, target, RUSTDOC)


def findings(tool: Path, baseline: Path, current: Path) -> list[tuple[str, str]]:
    """Returns the lint and the description of each change that would need a major version."""
    # Without a release type, the tool derives from the version numbers which lints to skip.
    command = [str(tool), "semver-checks", "--release-type=minor", "--color=never"]
    command += [f"--baseline-rustdoc={baseline}", f"--current-rustdoc={current}"]
    run = subprocess.run(command, check=False, capture_output=True, text=True)
    found: list[tuple[str, str]] = []
    for kind, lint, text in re.findall(r"^--- (\w+) (\w+):(.*?)(?=^--- |\Z)", run.stdout, re.MULTILINE | re.DOTALL):
        places = [line.strip() for line in text.partition("Failed in:")[2].splitlines() if line.strip()]
        if kind == "failure":
            found += [(lint, place) for place in places or [text]]
    checks = re.search(r"([1-9]\d*) checks:", run.stderr)
    if not checks or (run.returncode != 0) != bool(found):
        sys.exit(f"error: cargo-semver-checks did not compare {current.stem}:\n{run.stdout}{run.stderr}")
    print(f"{current.stem}: {checks[1]} checks", file=sys.stderr)
    return found


def is_allowed(lint: str, place: str, extensible: set[str]) -> bool:
    """Accepts new enum variants, and new public fields of the structs that programs only read."""
    field = re.match(r"field (\w+)\.\w+ in (\w+)/", place)
    if lint == "constructible_struct_adds_field" and field:
        return f"{field[2]} {field[1]}" in extensible
    return lint == "enum_variant_added"


def extensible_structs() -> set[str]:
    """Reads the list of structs that may gain fields, each as `crate Struct`."""
    lines = (line.partition("#")[0].split() for line in (CHECKOUT / EXTENSIBLE).read_text().splitlines())
    return {f"{words[0]} {name}" for words in lines for name in words[1:]}


def compare(folder: Path) -> list[str]:
    """Returns the changes that break the released API."""
    tool = install_tool(folder)
    rustdoc = subprocess.run(["rustdoc", "--version"], cwd=CHECKOUT, check=True, stdout=subprocess.PIPE, text=True)
    released = folder / f"{COMMIT}-rust-{rustdoc.stdout.split()[1]}"
    source, baseline, current, target = released / "source", released / "json", folder / "json", folder / "target"
    if not baseline.exists():
        export(source)
        document(source, target, baseline)
    check_program(source, target)
    document(CHECKOUT, target, current)
    extensible = extensible_structs()
    return [
        f"witan-{crate}: {lint}: {place}"
        for crate in CRATES
        for lint, place in findings(tool, baseline / f"witan_{crate}.json", current / f"witan_{crate}.json")
        if not is_allowed(lint, place, extensible)
    ]


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit("usage: scripts/api-check.py BUILD_FOLDER")
    folder = Path(sys.argv[1]).resolve() / "api-check"
    with locked(folder):
        breaks = compare(folder)
    if breaks:
        sys.exit(
            f"error: these changes break programs written against {COMMIT}:\n  "
            + "\n  ".join(sorted(set(breaks)))
            + f"\nAdd instead of changing or removing. A struct that programs only read belongs in {EXTENSIBLE}. "
            'See "The released Rust API" in CONTRIBUTING.md.'
        )
    print(f"the public API of {len(CRATES)} crates is compatible with {COMMIT}")


if __name__ == "__main__":
    main()
