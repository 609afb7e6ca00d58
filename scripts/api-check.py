#!/usr/bin/env python3
"""Compares the public Rust API of every published library crate with a release.

    scripts/api-check.py target [--release 0.1.0]

cargo-semver-checks compares rustdoc's JSON of the two sides. This script produces that JSON in one cargo run per side,
caches the released side, and accepts the additions that CONTRIBUTING.md allows. It also compiles
`compat/released-program` against the released crates, so that nobody can adapt that program to a breaking change.
Both sides reuse the dependencies that `make lint` has checked in the build folder.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

from release.released import CHECKOUT, RELEASES, argument_parser, cargo, config, export, locked
from release.rustdoc_merge import merge

# Must read the JSON format of the workspace's Rust version.
TOOL_VERSION = "0.51.0"
# Within the build folder.
FOLDER = "api-check"
PROGRAM = Path("compat/released-program")
EXTENSIBLE = Path("compat/extensible-structs.txt")
# The lints need private items to see private fields.
RUSTDOC = {
    "RUSTDOC": str(CHECKOUT / "scripts/release/rustdoc-unstable.sh"),
    "RUSTDOCFLAGS": "-Zunstable-options --output-format=json --document-private-items --document-hidden-items "
    "--cap-lints=allow",
}


def libraries(workspace: Path) -> dict[str, str]:
    """Returns the package name of each published library of a workspace, by folder."""
    found: dict[str, str] = {}
    for folder in tomllib.loads((workspace / "Cargo.toml").read_text())["workspace"]["members"]:
        package = tomllib.loads((workspace / folder / "Cargo.toml").read_text())["package"]
        if package.get("publish", True) and (workspace / folder / "src/lib.rs").exists():
            found[folder] = package["name"]
    return found


LIBRARIES = libraries(CHECKOUT)
# The crates inside `testnet/` are compared under the paths at which `witan-testnet` re-exports their items.
TESTNET_PARTS = [folder.removeprefix("testnet/") for folder in LIBRARIES if folder.startswith("testnet/")]
CRATES = [folder for folder in LIBRARIES if not folder.startswith("testnet/")]


def tool_on_path() -> Path | None:
    """Finds an installed cargo-semver-checks. Another version would have other lints."""
    if tool := shutil.which("cargo-semver-checks"):
        version = subprocess.run([tool, "--version"], check=False, capture_output=True, text=True)
        if TOOL_VERSION in version.stdout.split():
            return Path(tool)
    return None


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
    """Returns the parts of `witan-testnet` that this workspace has. Release 0.1.0 has none."""
    return [part for part in TESTNET_PARTS if (workspace / "testnet" / part).is_dir()]


def prepare(commit: str, source: Path) -> None:
    """Exports a release so that it shares this checkout's compiled dependencies, but not its crates."""
    export(commit, source)
    manifest = source / "Cargo.toml"
    profiles = re.compile(r"^\[profile\..*?(?=^\[|\Z)", re.MULTILINE | re.DOTALL)
    text = profiles.sub("", manifest.read_text()) + "".join(profiles.findall((CHECKOUT / "Cargo.toml").read_text()))
    # Cargo identifies a workspace crate by its relative path and version, and two commits may have the same version.
    text = re.sub(r'^version = "(.*)"', rf'version = "\1+{commit}"', text, count=1, flags=re.MULTILINE)
    if str(PROGRAM) not in text:
        text = text.replace("members = [", f'members = ["{PROGRAM}", ')
    manifest.write_text(text)


def copy_program(commit: str, source: Path) -> None:
    """Copies this checkout's released program into a release, without the modules and crates of later releases."""
    program = source / PROGRAM
    shutil.rmtree(program, ignore_errors=True)
    shutil.copytree(CHECKOUT / PROGRAM, program, copy_function=shutil.copy)
    commits = list(RELEASES.values())
    for later in commits[commits.index(commit) + 1 :]:
        (program / "src" / f"{later}.rs").write_text("")
    text = (program / "Cargo.toml").read_text()
    shared = tomllib.loads((source / "Cargo.toml").read_text())["workspace"]["dependencies"]
    for folder, package in LIBRARIES.items():
        if package not in shared:
            by_path = f'{package}.path = "../../{folder}"\n' if folder in libraries(source) else ""
            text = text.replace(f"{package}.workspace = true\n", by_path)
    # Unlike a library's unit tests, a named test can be selected under `--workspace`.
    shutil.copy(program / "src/lib.rs", program / "src/test.rs")
    (program / "Cargo.toml").write_text(f'{text}\n[[test]]\nname = "released_program"\npath = "src/test.rs"\n')


def on_workspace(arguments: list[str], workspace: Path, build: Path) -> None:
    """Runs cargo with the features and settings of `make lint`. Only its final outputs get a folder of their own."""
    arguments = [*arguments, "--workspace", f"--manifest-path={workspace / 'Cargo.toml'}"]
    # `prepare` changes a release's own entries in its lock file.
    arguments += ["--locked"] if workspace == CHECKOUT else []
    shared = {"CARGO_BUILD_BUILD_DIR": os.environ.get("CARGO_BUILD_BUILD_DIR", str(build))}
    cargo(arguments, CHECKOUT, build / FOLDER, RUSTDOC | shared)


def document(workspace: Path, build: Path, output: Path) -> None:
    """Writes rustdoc's JSON of every crate into `output`, which appears as a whole or not at all."""
    target = build / FOLDER
    shutil.rmtree(target / "doc", ignore_errors=True)
    on_workspace(["doc", "--no-deps", "--lib"], workspace, build)
    if parts(workspace):
        files = [target / "doc" / f"witan_{crate}.json" for crate in ["testnet", *parts(workspace)]]
        facade, *documents = (json.loads(file.read_text()) for file in files)
        files[0].write_text(json.dumps(merge(facade, documents)))
    shutil.rmtree(output, ignore_errors=True)
    (target / "doc").rename(output)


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


def compare(commit: str, build: Path) -> list[str]:
    """Returns the changes that break the released API."""
    folder = build / FOLDER
    tool = tool_on_path() or install_tool(folder)
    rustdoc = subprocess.run(["rustdoc", "--version"], cwd=CHECKOUT, check=True, stdout=subprocess.PIPE, text=True)
    source, baseline = folder / commit / "source", folder / commit / f"json-{rustdoc.stdout.split()[1]}"
    current = folder / "json"
    prepare(commit, source)
    copy_program(commit, source)
    if not baseline.exists():
        document(source, build, baseline)
    print(f"{PROGRAM} is frozen and must compile against {commit}; see CONTRIBUTING.md", file=sys.stderr)
    on_workspace(["check", "--test=released_program"], source, build)
    document(CHECKOUT, build, current)
    extensible, released = extensible_structs(), libraries(source)
    breaks = [f"{package}: the crate is gone" for package in released.values() if package not in LIBRARIES.values()]
    for package in (LIBRARIES[crate] for crate in CRATES if LIBRARIES[crate] in released.values()):
        file = f"{package.replace('-', '_')}.json"
        found = findings(tool, baseline / file, current / file)
        breaks += [f"{package}: {lint}: {place}" for lint, place in found if not is_allowed(lint, place, extensible)]
    return breaks


def main() -> None:
    args = argument_parser(__doc__).parse_args()
    build = args.folder.resolve()
    with locked(build / FOLDER):
        breaks = compare(RELEASES[args.release], build)
    if breaks:
        sys.exit(
            f"error: these changes break programs written against release {args.release}:\n  "
            + "\n  ".join(sorted(set(breaks)))
            + f"\nAdd instead of changing or removing. A struct that programs only read belongs in {EXTENSIBLE}. "
            'See "The released Rust API" in CONTRIBUTING.md.'
        )
    print(f"the public API is compatible with release {args.release}")


if __name__ == "__main__":
    main()
