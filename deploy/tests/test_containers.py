"""The container files, without a container runtime."""

import os
import sys
import tempfile
import unittest

import yaml
from support import DEPLOY, WITAN, run


class ContainersTest(unittest.TestCase):
    def check_pod(self, check):
        user = [] if os.geteuid() == 0 else ["--map-root-user"]
        isolated = ["unshare", *user, "--net", "--uts", "--pid", "--mount-proc", "--kill-child"]
        folder = self.enterContext(tempfile.TemporaryDirectory())
        run(*isolated, sys.executable, "-B", DEPLOY / "tests/pod.py", folder, check, timeout=600, env={"WITAN": WITAN})

    def test_idle_clients_do_not_fail_the_pods_probes(self):
        self.check_pod("probes")

    def test_the_pod_serves_all_its_names_and_no_other(self):
        self.check_pod("names")

    def test_commands_in_the_pod_need_no_flags(self):
        self.check_pod("commands")

    def test_each_compose_validator_has_its_home_and_serves_its_name(self):
        services = yaml.safe_load((DEPLOY / "docker/compose.yaml").read_text())["services"]
        for name in services.keys() - {"setup"}:
            variables = services[name]["environment"]
            self.assertEqual(variables["WITAN_HOME"], f"/var/lib/witan/{name}")
            self.assertIn(name, variables["WITAN_RPC__HOSTS"].split(","))
