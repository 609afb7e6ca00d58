"""Builds the workspace's test programs with cargo, and lists their tests."""

import json
import os
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CARGO = os.environ.get("CARGO", "cargo")
# The `--test` target that starts real networks.
ACCEPTANCE = "acceptance"


@dataclass(frozen=True)
class TestProgram:
    folder: Path
    # "src" for a crate's own tests, or the name of a `--test` target.
    target: str
    executable: Path
    tests: list[str]

    @property
    def crate(self) -> str:
        return self.folder.relative_to(ROOT).as_posix()

    def full_name(self, test: str) -> str:
        return f"{self.crate}/{self.target}::{test}"

    def command(self, tests: list[str], sample: int) -> list[str]:
        """Returns the command that runs these tests, to be started in `folder` as cargo would."""
        # An empty filter would run every test.
        assert tests
        environment = [f"CARGO_MANIFEST_DIR={self.folder}", f"WITAN_TEST_SAMPLE={sample}"]
        return ["env", *environment, str(self.executable), "--format", "terse", "--exact", *tests]


@dataclass
class Build:
    programs: list[TestProgram] = field(default_factory=list)
    # Binaries and examples, by name.
    executables: dict[str, Path] = field(default_factory=dict)


def output_of(command: list[str]) -> str:
    return subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout


def build(arguments: list[str]) -> Build:
    """Runs `cargo test --no-run`. Raises `CalledProcessError` if the code does not compile."""
    messages = output_of(
        [CARGO, "test", "--locked", "--no-run", "--message-format=json-render-diagnostics", *arguments]
    )
    result = Build()
    for message in map(json.loads, messages.splitlines()):
        if not message.get("executable"):
            continue
        executable, target = Path(message["executable"]), message["target"]
        if not message["profile"]["test"]:
            result.executables[target["name"]] = executable
            continue
        listing = output_of([str(executable), "--list", "--format", "terse"])
        tests = [line.removesuffix(": test") for line in listing.splitlines() if line.endswith(": test")]
        name = target["name"] if target["kind"] == ["test"] else "src"
        result.programs.append(TestProgram(Path(message["manifest_path"]).parent, name, executable, tests))
    result.programs.sort(key=lambda program: (program.crate, program.target))
    return result


def targets_without_acceptance() -> list[str]:
    """Returns cargo arguments that select every test program but the acceptance tests, and no example."""
    packages = json.loads(output_of([CARGO, "metadata", "--locked", "--no-deps", "--format-version=1"]))["packages"]
    names = {target["name"] for package in packages for target in package["targets"] if target["kind"] == ["test"]}
    return ["--lib", "--bins", *(f"--test={name}" for name in sorted(names - {ACCEPTANCE}))]
