"""Compiles the binaries and test programs, and builds the cargo-nextest commands that run them."""

import json
import os
import subprocess
from collections.abc import Iterable
from dataclasses import dataclass
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
CARGO = os.environ.get("CARGO", "cargo")
# Always the whole workspace: another set of packages has other features, and would compile dependencies again.
WORKSPACE = ["--locked", "--workspace"]


def output_of(command: list[str]) -> str:
    return subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout


@cache
def nextest() -> list[str]:
    return [output_of(["sh", "scripts/install/install-nextest.sh"]).strip(), "nextest"]


@cache
def metadata() -> str:
    return output_of([CARGO, "metadata", "--locked", "--format-version=1", "--filter-platform=host-tuple"])


@dataclass(frozen=True)
class Programs:
    """Compiled test programs. Running them does not call cargo, so suites do not wait for its lock."""

    # The arguments with which cargo-nextest finds them.
    arguments: list[str]
    # Each as "BINARY TEST", which is how cargo-nextest prints it.
    tests: list[str]

    def command(self, tests: Iterable[str], jobs: int, junit: Path) -> list[str]:
        """Returns the command that runs exactly these tests, and writes their results to `junit`."""
        filters = ["--filterset=binary_id(={}) & test(={})".format(*test.split()) for test in tests]
        config = junit.with_suffix(".toml")
        config.write_text(f"profile.default.junit.path = {json.dumps(str(junit))}\n")
        options = [f"--test-threads={jobs}", f"--tool-config-file=witan:{config}", "--status-level=pass"]
        return [*nextest(), "run", *self.arguments, *options, *(filters or ["--filterset=none()"])]


def compile_tests(targets: list[str], folder: Path) -> Programs:
    """Compiles test programs, and keeps their description in `folder`. Raises `CalledProcessError` on failure."""
    folder.mkdir(parents=True, exist_ok=True)
    packages, binaries = folder / "packages.json", folder / "binaries.json"
    listing = [*nextest(), "list", "--message-format=json"]
    packages.write_text(metadata())
    binaries.write_text(output_of([*listing, "--list-type=binaries-only", *WORKSPACE, *targets]))
    arguments = [f"--cargo-metadata={packages}", f"--binaries-metadata={binaries}"]
    suites = json.loads(output_of([*listing, *arguments]))["rust-suites"]
    return Programs(arguments, [f"{name} {test}" for name, suite in suites.items() for test in suite["testcases"]])


def targets_except(*excluded: str) -> list[str]:
    """Returns cargo arguments that select every test program but these `--test` targets."""
    packages = [package for package in json.loads(metadata())["packages"] if package["source"] is None]
    names = {target["name"] for package in packages for target in package["targets"] if target["kind"] == ["test"]}
    return ["--lib", "--bins", *(f"--test={name}" for name in sorted(names.difference(excluded)))]


def compile_executable(arguments: list[str]) -> Path:
    """Compiles one binary or example, and returns its path. Raises `CalledProcessError` on failure."""
    messages = output_of([CARGO, "build", "--message-format=json-render-diagnostics", *arguments])
    (path,) = filter(None, (json.loads(message).get("executable") for message in messages.splitlines()))
    return Path(path)
