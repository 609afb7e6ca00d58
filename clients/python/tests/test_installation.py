"""Installs the package outside the checkout. run.sh provides the wheels."""

import os
import re
import shutil
import sys
from pathlib import Path

from network import REPOSITORY, WithNetwork

PACKAGE = Path(__file__).resolve().parents[1]
README = (PACKAGE / "README.md").read_text()
# The last release whose distribution was named `witan`.
RELEASE = "c0e00f1"


class InstallationTest(WithNetwork):
    SHARDS = 1

    def setUp(self):
        self.venv = self.folder / self.id()
        self.python = self.venv / "bin/python"
        self.command(sys.executable, "-m", "venv", "--without-pip", self.venv)

    def pip(self, *words):
        return self.command(sys.executable, "-m", "pip", "--python", self.python, *words)

    def install(self, *words):
        self.pip("install", "--no-compile", "--no-index", "--find-links", Path(sys.prefix, "dependencies"), *words)

    def install_and_run_readme(self, *words):
        self.install(*words)
        self.assertTrue(list(self.venv.glob("lib/*/site-packages/witan/py.typed")))
        example, *_ = re.findall(r"```python\n(.*?)```", README, re.DOTALL)
        self.assertEqual(self.command(self.python, "-c", example), "b'hello, world'\n")

    def test_the_wheel_runs_the_readme_example_and_its_test(self):
        (wheel,) = Path(sys.prefix, "wheel").glob("witan_client-*.whl")
        self.install_and_run_readme(wheel, "pytest")
        test = re.search(r"\n## Testing\n.*?```python\n(.*?)```", README, re.DOTALL)[1]
        (self.folder / "test_counter.py").write_text(test)
        shutil.copy(REPOSITORY / "contracts/examples/wasm/counter.wasm", self.folder)
        output = self.command("env", f"WITAN_BINARY={os.environ['WITAN']}", self.venv / "bin/pytest", "test_counter.py")
        self.assertIn(" 1 passed in ", output)

    def test_the_package_replaces_the_released_distribution(self):
        archive, released = self.folder / "released.tar", self.folder / "released"
        self.command("git", "-C", REPOSITORY, "archive", "--output", archive, RELEASE, "clients/python")
        released.mkdir()
        self.command("tar", "-xf", archive, "-C", released)
        self.install("--no-deps", released / "clients/python")
        self.install_and_run_readme(PACKAGE)
        self.command(self.python, "-c", "import witan.testing")
        # The README warns that this deletes the shared files, and gives the repair.
        self.pip("uninstall", "--yes", "witan")
        self.command(self.python, "-c", "from witan import Client", code=1)
        self.install_and_run_readme("--force-reinstall", PACKAGE)

    def test_the_package_installs_from_a_git_url(self):
        # A new repository, so that uncommitted changes are tested too.
        repository = self.folder / "repository"
        shutil.copytree(PACKAGE, repository / "clients/python")
        git = ["git", "-C", repository, "-c", "user.name=Test", "-c", "user.email=test@example.org"]
        for line in ("init", "add .", "commit --no-gpg-sign --message Package"):
            self.command(*git, *line.split())
        self.install_and_run_readme(f"git+{repository.as_uri()}#subdirectory=clients/python")
