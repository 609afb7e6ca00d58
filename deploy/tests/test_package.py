"""The output of `make dist`, and the deployment guide with it."""

import os
import sys
import tarfile
import tempfile
import unittest
from pathlib import Path

from support import DEPLOY, WITAN, run

TEST_OF_A_PROJECT = """
def test_put(witan_network):
    client = witan_network.client(0)
    client.put("greeting", "hello")
    assert client.get("greeting").value == b"hello"
"""


class PackageTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        run(sys.executable, "-B", DEPLOY / "dist.py", WITAN, cls.folder, timeout=600)
        (cls.deb,) = cls.folder.glob("*.deb")
        run("dpkg-deb", "-x", cls.deb, cls.folder / "package")
        cls.prefix = cls.folder / "package/usr"

    def test_the_tarball_and_the_package_have_the_same_files(self):
        packaged = {str(path.relative_to(self.prefix)) for path in self.prefix.rglob("*") if path.is_file()}
        with tarfile.open(*self.folder.glob("*.tar.gz")) as tarball:
            self.assertEqual({entry.name.split("/", 1)[1] for entry in tarball if entry.isfile()}, packaged)
        self.assertLess({"share/man/man1/witan-start.1.gz", "share/bash-completion/completions/witan"}, packaged)
        self.assertIn("libc6 (>=", run("dpkg-deb", "--field", self.deb, "Depends"))

    def test_the_units_are_valid_and_hardened(self):
        for name in ["witan.service", "witan-signer.service"]:
            unit = self.folder / name
            text = (self.prefix / "lib/systemd/system" / name).read_text()
            unit.write_text(text.replace("=/usr/", f"={self.prefix}/"))
            self.assertEqual(run("systemd-analyze", "verify", "--man=no", unit), "")
            run("systemd-analyze", "security", "--offline=true", "--threshold=25", unit)

    def test_the_units_restart_without_limit(self):
        for name in ["witan.service", "witan-signer.service"]:
            section, _, _ = (self.prefix / "lib/systemd/system" / name).read_text().partition("[Service]")
            self.assertIn("StartLimitIntervalSec=0", section.splitlines())

    def test_the_packaged_binary_starts_a_local_network(self):
        witan, empty = self.prefix / "bin/witan", self.enterContext(tempfile.TemporaryDirectory())
        self.addCleanup(run, witan, "testnet", "down", cwd=empty)
        run(witan, "testnet", "up", "--detach", "--port-base", "0", cwd=empty)
        self.assertIn("committed", run(witan, "tx", "put", "a", "b", cwd=empty))

    def test_the_two_wheels_give_a_python_project_its_test_network(self):
        project = Path(self.enterContext(tempfile.TemporaryDirectory()))
        run("sh", DEPLOY / "wheels.sh", WITAN, project / "dist", timeout=600)
        wheels = sorted(project.glob("dist/*.whl"))
        self.assertEqual([wheel.name.split("-")[0] for wheel in wheels], ["witan_bin", "witan_client"])
        run(sys.executable, "-m", "venv", project / "venv")
        run(project / "venv/bin/pip", "install", *wheels, "pytest", timeout=600)
        (project / "test_put.py").write_text(TEST_OF_A_PROJECT)
        # The environment is not activated, and no other binary is in reach.
        output = run(project / "venv/bin/pytest", cwd=project, env={"PATH": str(project / "nothing")})
        self.assertIn(" 1 passed in ", output)

    def test_the_compose_setup_creates_four_validators_once(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        options = {"cwd": folder, "env": {"PATH": f"{self.prefix}/bin:{os.environ['PATH']}"}}
        self.assertEqual(run("sh", DEPLOY / "docker/setup.sh", **options).count("starts as validator"), 4)
        self.assertRegex((folder / "v3/config.toml").read_text(), "0x[0-9a-f]{64}@v0:27000")
        self.assertEqual(run("sh", DEPLOY / "docker/setup.sh", **options), "")

    def test_the_deployment_guide_works_on_four_hosts(self):
        user = [] if os.geteuid() == 0 else ["--map-root-user"]
        isolated = ["unshare", *user, "--net", "--pid", "--mount-proc", "--kill-child"]
        run(*isolated, sys.executable, "-B", DEPLOY / "tests/hosts.py", self.folder, timeout=600, env={"WITAN": WITAN})
