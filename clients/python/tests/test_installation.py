"""Installs the package outside the checkout. run.sh provides the wheels."""

import re
import shutil
import sys
from pathlib import Path

from network import WithNetwork

PACKAGE = Path(__file__).resolve().parents[1]


class InstallationTest(WithNetwork):
    SHARDS = 1

    def install_and_run_readme(self, requirement):
        venv = self.folder / self.id()
        python = venv / "bin/python"
        self.command(sys.executable, "-m", "venv", "--without-pip", venv)
        flags = ["--no-compile", "--no-index", "--find-links", Path(sys.prefix, "dependencies")]
        self.command(sys.executable, "-m", "pip", "--python", python, "install", *flags, requirement)
        self.assertTrue(list(venv.glob("lib/*/site-packages/witan/py.typed")))
        example, *_ = re.findall(r"```python\n(.*?)```", (PACKAGE / "README.md").read_text(), re.DOTALL)
        self.assertEqual(self.command(python, "-c", example), "b'hello, world'\n")

    def test_the_wheel_runs_the_readme_example(self):
        (wheel,) = Path(sys.prefix, "wheel").glob("*.whl")
        self.install_and_run_readme(wheel)

    def test_the_package_installs_from_a_git_url(self):
        # A new repository, so that uncommitted changes are tested too.
        repository = self.folder / "repository"
        shutil.copytree(PACKAGE, repository / "clients/python")
        git = ["git", "-C", repository, "-c", "user.name=Test", "-c", "user.email=test@example.org"]
        for line in ("init", "add .", "commit --no-gpg-sign --message Package"):
            self.command(*git, *line.split())
        self.install_and_run_readme(f"git+{repository.as_uri()}#subdirectory=clients/python")
