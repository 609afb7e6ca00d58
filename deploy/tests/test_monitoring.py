"""The metrics, alert rules and dashboard, with a real Prometheus that scrapes a local network."""

import json
import re
import shutil
import socket
import subprocess
import tempfile
import time
import unittest
import urllib.parse
import urllib.request
from functools import partial
from pathlib import Path

from support import DEADLINE, DEPLOY, WITAN, run, until

RULES = (DEPLOY / "prometheus/alerts.yml").read_text()
PANELS = json.loads((DEPLOY / "grafana/witan.json").read_text())["panels"]
ALERTS = set(re.findall(r"alert: (\w+)", RULES))
# Tested only with simulated series.
UNSTAGED = {
    "WitanNoTargets",
    "WitanOverloaded",
    "WitanOldBacklog",
    "WitanCertificateExpiring",
    "WitanCertificateInvalid",
    "WitanReloadFailed",
    "WitanBrokenChannel",
    "WitanUnverifiedChannel",
    "WitanSignerUnavailable",
    "WitanSignerRefuses",
}
# Replaces the rules' windows and offsets of under ten minutes, in seconds.
WINDOW = 5
# The disk alert then does not depend on this machine's free space.
SMALL_RESERVE = {"WITAN_STORAGE__MIN_FREE_BYTES": "1000000"}


def fetch(url):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=DEADLINE) as response:
        return response.read().decode()


class RulesTest(unittest.TestCase):
    def test_every_rule_passes_its_unit_test_and_is_in_the_manual(self):
        tests = DEPLOY / "prometheus/alerts_test.yml"
        run("promtool", "test", "rules", tests)
        self.assertEqual(set(re.findall(r"- name: (\w+)", tests.read_text())), ALERTS)
        manual = (DEPLOY.parent / "docs/monitoring.md").read_text()
        self.assertEqual(set(re.findall(r"\| `(Witan\w+)`", manual)), ALERTS)


class EndedSeriesTest(unittest.TestCase):
    def test_a_drained_shard_and_a_removed_validator_leave_no_stale_gauges(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

        def witan(line):
            run(WITAN, *line.split(), cwd=folder)

        def gauges(node, group):
            """Returns the names of a group's gauges that are above zero."""
            page = fetch(f"http://127.0.0.1:{node['ports'][2]}/metrics")
            positive = re.findall(rf'(\w+){{group="{group}"}} [1-9]', page)
            return {name for name in positive if f"# TYPE {name} gauge" in page}

        self.addCleanup(witan, "testnet down")
        witan("testnet up --detach --port-base 0 --nodes 5 --shards 2 --group-nodes 1=n0+n1+n2+n3")
        host, *_, other = json.loads((folder / ".witan/local/testnet.json").read_text())["nodes"]
        until("the slots are reported", lambda: gauges(other, 1), {"witan_slots"}.issubset)
        witan("shard drain 1")
        until("the shard's gauges end", lambda: gauges(host, 1) | gauges(other, 1), lambda names: not names)
        until("the view is reported", lambda: gauges(other, 0), {"witan_view"}.issubset)
        witan("validator remove n4")
        until("the view ends", lambda: gauges(other, 0), {"witan_view"}.isdisjoint)


class ScrapedNetworkTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(self.witan, "testnet down")
        self.witan("testnet up --detach --port-base 0")
        nodes = json.loads((self.folder / ".witan/local/testnet.json").read_text())["nodes"]
        self.targets = [f"127.0.0.1:{node['ports'][2]}" for node in nodes]
        self.urls = [node["rpc"] for node in nodes]
        self.fired = set()

    def start_prometheus(self, pending):
        """An alert fires once its condition has held for `pending` seconds."""
        rules = re.sub(r"\b\dm\b", f"{WINDOW}s", re.sub(r"for: \w+", f"for: {pending}s", RULES))
        (self.folder / "alerts.yml").write_text(rules)
        config = {
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": ["alerts.yml"],
            "scrape_configs": [{"job_name": "witan", "static_configs": [{"targets": self.targets}]}],
        }
        (self.folder / "prometheus.yml").write_text(json.dumps(config))
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.address = f"127.0.0.1:{free.getsockname()[1]}"
        flags = ["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", f"--web.listen-address={self.address}"]
        server = self.enterContext(subprocess.Popen(["prometheus", "--log.level=error", *flags], cwd=self.folder))
        self.addCleanup(server.kill)
        until("Prometheus is ready", self.readiness, lambda answer: not isinstance(answer, OSError))
        until("Prometheus has scraped all nodes", lambda: self.query("witan_ready"), lambda series: len(series) == 4)

    def readiness(self):
        try:
            return fetch(f"http://{self.address}/-/ready")
        except OSError as error:
            return error

    def witan(self, line, env=SMALL_RESERVE, **options):
        return run(WITAN, *line.split(), cwd=self.folder, env=env, **options)

    def query(self, expression):
        answer = fetch(f"http://{self.address}/api/v1/query?{urllib.parse.urlencode({'query': expression})}")
        return json.loads(answer)["data"]["result"]

    def write(self):
        self.witan("tx put key value --wait accepted")

    def fail_a_call(self):
        self.witan("chain block --at 999999", check=False)

    def plotted(self, target):
        """Returns a dashboard query's series. Its rates need recent traffic."""
        self.write()
        self.fail_a_call()
        return self.query(target["expr"].replace("$instance", ".+").replace("$__rate_interval", "10s"))

    def ready_panel(self):
        (target,) = next(panel["targets"] for panel in PANELS if panel["title"] == "Ready")
        shown = {series["metric"]["instance"]: series["value"][1] for series in self.plotted(target)}
        return [shown.get(instance) for instance in self.targets]

    def firing(self):
        self.write()
        return {series["metric"]["alertname"] for series in self.query('ALERTS{alertstate="firing"}')}

    def expect(self, *names):
        names = {f"Witan{name}" for name in names}
        until(f"{names} fire", self.firing, names.issubset)
        self.fired |= names

    def heal(self):
        self.witan("testnet fault heal")
        until("all alerts end", self.firing, lambda names: not names)

    def admin(self, node, method):
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method})
        head = f"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: {len(body)}"
        with socket.socket(socket.AF_UNIX) as admin:
            admin.connect(str(self.folder / f".witan/local/{node}/data/admin.sock"))
            admin.sendall(f"{head}\r\nConnection: close\r\n\r\n{body}".encode())
            self.assertIn(b'"result"', admin.makefile("rb").read())

    def test_a_healthy_network_is_silent_and_fills_the_dashboard(self):
        # Longer than the window, as in the real rule, so that one missed vote on a busy machine raises no alert.
        self.start_prometheus(pending=2 * WINDOW)
        end = time.monotonic() + 3 * WINDOW
        while time.monotonic() < end:
            self.assertEqual(self.firing(), set())
            self.fail_a_call()
            time.sleep(0.5)
        self.assertEqual(run("promtool", "check", "metrics", input=fetch(f"http://{self.targets[0]}/metrics")), "")
        for panel in PANELS:
            for target in panel["targets"]:
                series = until(
                    f"{panel['title']} has data",
                    partial(self.plotted, target),
                    lambda series: any(each["value"][1] != "NaN" for each in series),
                )
                self.assertIn(re.search(r"{{(\w+)}}", target["legendFormat"])[1], series[0]["metric"])

    def test_each_alert_fires_in_its_fault(self):
        self.start_prometheus(pending=3)
        self.witan("testnet stop n3")
        self.expect("NodeDown", "ValidatorMissesVotes", "QuorumAtRisk")
        ready = until("the dashboard shows n3 as down", self.ready_panel, lambda shown: shown.count("1") == 3)
        self.assertEqual(ready, ["1", "1", "1", "-1"])
        suspicion = 'min(witan_peer_suspicion{validator="n3"})'
        until("all peers suspect n3", lambda: self.query(suspicion), lambda series: series[0]["value"][1] == "99")
        self.witan("testnet stop n2")
        self.expect("NotReady", "GroupStalled")
        self.witan("testnet start n2")
        reserve = {"WITAN_STORAGE__MIN_FREE_BYTES": str(shutil.disk_usage(self.folder).free // 10)}
        self.witan("testnet start n3", env=reserve)
        self.expect("DiskAlmostFull")
        self.witan("testnet stop n3")
        self.heal()

        self.admin("n3", "admin_pauseVoting")
        self.expect("NotVoting")
        self.admin("n3", "admin_resumeVoting")
        self.witan("testnet fault clock n3 --ahead 5s")
        self.expect("ClockSkew")
        self.heal()
        self.witan("testnet fault disk n3 --slow 600ms")
        self.expect("SlowDisk")
        self.heal()

        self.witan("testnet fault byzantine n3 false-shares")
        self.witan("testnet fault byzantine n3 equivocate")
        self.expect("Equivocation")
        for url in self.urls:
            call = {"jsonrpc": "2.0", "id": 1, "method": "fault_set", "params": {"kind": "shares"}}
            request = urllib.request.Request(url, json.dumps(call).encode(), {"Content-Type": "application/json"})
            self.assertIn('"result"', fetch(request))
        self.expect("SealingStalled")
        # Its third restart comes last, because that alert outlasts the test.
        self.witan("testnet stop n3")
        self.witan("testnet start n3", env=SMALL_RESERVE | {"WITAN_STORAGE__REFUSE_BELOW_BYTES": str(10**15)})
        self.expect("Restarting", "RefusingWrites")
        self.assertEqual(self.fired, ALERTS - UNSTAGED)
