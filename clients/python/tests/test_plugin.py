"""The pytest plugin, in runs of their own outside the checkout."""

import json
import os
import subprocess
import sys

from network import DEADLINE_S, ENVIRONMENT, assert_removed

SUITE = """
import json, pathlib, pytest

pytestmark = pytest.mark.witan_network(shards=2, args=["--accounts", "3"])

@pytest.fixture(scope="session")
def witan_options():
    return {"engine": "pbft", "args": ["--accounts", "2"]}

def record(network):
    with open("networks", "a") as file:
        print(json.dumps(network.description), file=file)

@pytest.mark.witan_network(shards=3)
def test_fails(witan_network):
    record(witan_network)
    assert False

def test_is_fresh(witan_network):
    record(witan_network)
    first = json.loads(pathlib.Path("networks").read_text().splitlines()[0])
    assert not pathlib.Path(first["dir"]).exists()

def test_writes(witan_session_network):
    record(witan_session_network)
    witan_session_network.client().put("k", "v")

def test_reads(witan_session_network):
    assert witan_session_network.client().get("k", strict=True).value == b"v"
"""


def run_pytest(folder, source, **variables):
    (folder / "test_it.py").write_text(source)
    command = [sys.executable, "-m", "pytest", "--strict-markers", "-W", "error", "-rf"]
    environment = ENVIRONMENT | variables
    ran = subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, timeout=DEADLINE_S, check=False
    )
    return ran.stdout + ran.stderr


def test_the_fixtures_take_options_and_clean_up_after_a_failure(tmp_path):
    output = run_pytest(tmp_path, SUITE, WITAN_BINARY=os.environ["WITAN"])
    assert "1 failed, 3 passed in" in output and "FAILED test_it.py::test_fails - assert False" in output, output
    networks = [json.loads(line) for line in (tmp_path / "networks").read_text().splitlines()]
    shapes = [(len(each["groups"]) - 1, len(each["accounts"]), each["groups"][0]["engine"]) for each in networks]
    assert shapes == [(3, 3, "pbft"), (2, 3, "pbft"), (1, 2, "pbft")]
    for network in networks:
        assert_removed(network)


def test_an_unrelated_run_needs_neither_the_package_nor_the_binary(tmp_path):
    (tmp_path / "witan.py").write_text("raise ImportError")
    source = """
import sys
def test_it(pytestconfig):
    assert pytestconfig.pluginmanager.has_plugin("witan") and "aiohttp" not in sys.modules
"""
    assert "1 passed in" in run_pytest(tmp_path, source, PATH=str(tmp_path))
