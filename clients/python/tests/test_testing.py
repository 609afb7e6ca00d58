"""The networks of `witan.testing`."""

import asyncio
import json
import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import pytest

from network import DEADLINE_S, REPOSITORY, assert_removed, leftovers, wait_until_removed
from witan import Force, ForceContract, Put, RpcError, TransactionFailedError, VersionIs, WitanError
from witan.testing import NetworkError, TemporaryNetwork

HOLD = """
import json, sys
from witan.testing import TemporaryNetwork
network = TemporaryNetwork()
network.client().put("k", "v")
print(json.dumps(network.description), flush=True)
sys.stdin.read()
"""


@pytest.fixture(autouse=True)
def binary(monkeypatch):
    monkeypatch.setenv("WITAN_BINARY", os.environ["WITAN"])


def script(folder, text):
    path = folder / "witan"
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)
    return path


def test_a_network_has_its_options_and_ends_with_a_failing_block():
    options = {"nodes": 2, "shards": 2, "engine": "raft", "permissioned": True, "args": ["--accounts", "2"]}
    with pytest.raises(ZeroDivisionError), TemporaryNetwork(**options) as network:
        assert [group["engine"] for group in network.genesis["groups"]] == ["raft"] * 3
        assert (len(network.urls), len(network.keys)) == (2, 2)
        client = network.client(1)
        assert client.balance(network.keys[1].address) > 0
        client.put(f"@{network.keys[1].address}/k", "v", ttl=60)
        with pytest.raises(ValueError, match="no account 2"):
            network.client(2)
        assert len(leftovers(network.description)) == 3
        raise ZeroDivisionError
    assert_removed(network.description)
    with pytest.raises(RuntimeError, match="closed"):
        client.get("k")
    with pytest.raises(NetworkError, match="stopped"):
        network.cli("status")
    network.stop()


def test_commands_and_saved_states_ignore_the_callers_settings(monkeypatch):
    monkeypatch.setenv("WITAN_RPC", "not a URL")
    monkeypatch.setenv("WITAN_RPC__LISTEN", "not an address")
    with TemporaryNetwork() as network:
        client = network.client()
        network.save("seeded")
        network.cli("tx", "put", "k", "--value-file", "-", stdin="old")
        network.save("seeded")
        client.put("k", "new")
        network.revert("seeded")
        assert client.prove("k").entry.value == b"old"
        assert network.cli("state", "get", "k").endswith("old\n")
        with pytest.raises(NetworkError, match=r"exited with status 1: .*missing"):
            network.revert("missing")
    assert_removed(network.description)


def test_a_watch_fails_after_a_revert_instead_of_skipping_the_repeated_heights():
    with TemporaryNetwork() as network:
        client = network.client()
        network.save("empty")
        with client.watch("k") as changes:
            client.put("k", "lost")
            next(changes)
            positions = changes.positions()
        network.revert("empty")
        for value in "abc":
            client.put("k", value)
        with pytest.raises(RpcError, match="abandoned"), client.watch("k", since=positions) as changes:
            next(changes)


def test_a_revert_ends_the_leases_and_calls_of_the_last_test():
    is_modifying, has_reverted = Event(), Event()

    def modify(_):
        is_modifying.set()
        assert has_reverted.wait(DEADLINE_S)
        return [Put("updated", "stale")]

    async def left_behind():
        client = network.async_client()
        lease = await client.lock("async", ttl=3600)
        waiter = asyncio.create_task(client.lock("async", ttl=3600))
        network.cli("testnet", "stop", "n0")
        write = asyncio.create_task(client.put("retried", "stale"))
        await asyncio.wait([write], timeout=0.2)
        return lease, [waiter, write]

    with ThreadPoolExecutor() as threads, asyncio.Runner() as runner, TemporaryNetwork() as network:
        client = network.client()
        network.save("clean")
        old = client.lock("lock", ttl=3600)
        guard, update = old.guard, threads.submit(client.update, ["updated"], modify)
        assert is_modifying.wait(DEADLINE_S)
        async_lease, tasks = runner.run(left_behind())
        try:
            network.revert("clean")
            network.cli("testnet", "start", "n0")
        finally:
            has_reverted.set()

        new = client.lock("lock", ttl=3600)
        assert (old.lost, async_lease.lost, old.wait_lost(DEADLINE_S)) == (True, True, True)
        # Tokens repeat after a revert, but not in every run, so the guard must not name the old one at all.
        assert guard != VersionIs("lock", old.token)
        with pytest.raises(TransactionFailedError, match="CHECK_FAILED"):
            client.transact([Put("guarded", "stale")], checks=[guard])
        assert (old.release(), client.holder("lock").version) == (False, new.token)
        runner.run(asyncio.wait(tasks, timeout=DEADLINE_S))
        assert all(isinstance(call.exception(), WitanError) for call in [*tasks, update])
        assert [entry.value for entry in client.get_many(["async", "retried", "updated"], strict=True)] == [None] * 3


def test_the_outcomes_of_a_forks_forced_writes_verify(tmp_path):
    with TemporaryNetwork() as source:
        client, snapshot = source.client(), tmp_path / "snapshot"
        client.put("k", "v")
        client.deploy_contract((REPOSITORY / "contracts/examples/wasm/counter.wasm").read_bytes(), wait="sealed")
        source.cli("snapshot", "create", "--home", source.description["nodes"][0]["home"], "--out", snapshot)
        with TemporaryNetwork(
            args=["--fork", snapshot, "--fork-genesis", source.directory / "local/genesis.json"]
        ) as fork:
            client = fork.client()
            listed = client.call("tx_list", {"account": fork.keys[0].address})["items"]
            ops = [op for each in listed for op in client.prove_outcome(each["txId"]).transaction.ops]
    assert Force("k", ("bytes", b"v")) in ops
    assert any(isinstance(op, ForceContract) for op in ops)


def test_an_async_client_is_closed_whether_its_loop_or_the_network_ends_first():
    async def used():
        client = network.async_client()
        await client.put("k", "v")
        return client._cluster.nodes[0]._session

    with asyncio.Runner() as runner:
        with TemporaryNetwork() as network:
            assert asyncio.run(used()).closed
            session = runner.run(used())
            assert not session.closed
        assert session.closed


def test_the_errors_of_a_start_are_passed_on(tmp_path, monkeypatch):
    with pytest.raises(NetworkError, match="unknown engine"):
        TemporaryNetwork(engine="none")
    with pytest.raises(NetworkError, match="status 3 and no network: broken"):
        TemporaryNetwork(binary=script(tmp_path, "echo broken >&2; exit 3"))
    with pytest.raises(NetworkError, match=r"within 0\.1 s"):
        TemporaryNetwork(binary=script(tmp_path, "read line"), timeout=0.1)
    monkeypatch.delenv("WITAN_BINARY")
    monkeypatch.setenv("PATH", str(tmp_path))
    script(tmp_path, """echo '{"error": "from the PATH"}'""")
    with pytest.raises(NetworkError, match="from the PATH"):
        TemporaryNetwork()
    (tmp_path / "witan").unlink()
    with pytest.raises(NetworkError, match=r"cannot find .* set WITAN_BINARY"):
        TemporaryNetwork()


@pytest.mark.parametrize("is_killed", [True, False])
def test_a_network_does_not_survive_its_process(is_killed):
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", HOLD], start_new_session=True, **pipes) as process:
        description = json.loads(process.stdout.readline())
        assert len(leftovers(description)) == 2
        if is_killed:
            os.killpg(process.pid, signal.SIGKILL)
    assert process.returncode == (-signal.SIGKILL if is_killed else 0)
    (wait_until_removed if is_killed else assert_removed)(description)


def test_a_network_stops_although_another_process_holds_its_pipe(monkeypatch):
    started = []
    popen = subprocess.Popen
    monkeypatch.setattr(subprocess, "Popen", lambda *a, **k: started.append(popen(*a, **k)) or started[-1])
    with TemporaryNetwork() as network:
        copy = os.dup(started[0].stdin.fileno())
    os.close(copy)
    assert started[0].returncode == 0
    assert_removed(network.description)


def test_stop_removes_the_nodes_of_a_killed_supervisor(tmp_path):
    binary = script(tmp_path, f'echo $$ >>{tmp_path}/pids; exec "{os.environ["WITAN"]}" "$@"')
    with TemporaryNetwork(binary=binary) as network:
        os.kill(int((tmp_path / "pids").read_text()), signal.SIGKILL)
    assert_removed(network.description)
