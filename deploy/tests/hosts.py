"""Follows docs/deploying.md on five hosts. It must run in new network, mount and PID namespaces, which end with it.

hosts.py FOLDER, where FOLDER/package is the unpacked Debian package.
"""

import os
import re
import shutil
import socket
import subprocess
import sys
from pathlib import Path

from support import DEADLINE, DEPLOY, ENVIRONMENT, run, until

FOLDER = Path(sys.argv[1])
PACKAGE = FOLDER / "package"
GUIDE = (DEPLOY.parent / "docs/deploying.md").read_text()
# The rest of the page builds and installs the binary, or needs a container runtime.
STEPS = GUIDE[GUIDE.index("## Create the keys") : GUIDE.index("## Containers")]
BLOCKS = dict(re.findall(r"```sh\n# On [a-z ]+: ([A-Za-z ]+)\n(.*?)```", GUIDE, re.DOTALL))
ADDRESSES = {name: f"192.0.2.{10 + index}" for index, name in enumerate(["v0", "v1", "v2", "v3", "admin", "moved"])}
UNIT = (PACKAGE / "usr/lib/systemd/system/witan.service").read_text()
followed = set()


class Host:
    """A machine with its own address, name, /etc and /var/lib."""

    def __init__(self, name):
        self.name, self.root, self.node = name, FOLDER / name, None
        self.config, self.home = self.root / "etc/witan", self.root / "lib/witan"
        for folder in [self.config, self.home]:
            folder.mkdir(parents=True, mode=0o700)
        (self.root / "etc/hosts").write_text("".join(f"{ip} {host}.example {host}\n" for host, ip in ADDRESSES.items()))
        (self.root / "etc/nsswitch.conf").write_text("hosts: files\n")
        (self.root / "etc/ssl").mkdir()
        shutil.copy("/etc/ssl/openssl.cnf", self.root / "etc/ssl")
        setup = "mount --bind etc /etc && mount --bind lib /var/lib && echo && exec sleep infinity"
        command = ["unshare", "--net", "--mount", "--uts", "sh", "-c", setup]
        keeper = subprocess.Popen(command, cwd=self.root, stdout=subprocess.PIPE)
        assert keeper.stdout.readline()
        self.enter = ["nsenter", f"--target={keeper.pid}", "--net", "--mount", "--uts", f"--wdns={self.root}"]
        run("ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", str(keeper.pid))
        run("ip", "link", "set", name, "master", "switch", "up")
        self.shell("ip link set lo up; ip link set eth0 up")
        self.become(name)

    def become(self, name):
        self.shell(f"hostname {name}; ip addr flush eth0; ip addr add {ADDRESSES[name]}/24 dev eth0")

    def shell(self, script):
        return run(*self.enter, "sh", "-eu", "-c", script, env={"PATH": f"{PACKAGE}/usr/bin:{os.environ['PATH']}"})

    def follow(self, step, exports=""):
        followed.add(step)
        output = self.shell(exports + BLOCKS[step])
        print(f"--- {self.name}: {step}\n{output}", flush=True)
        return output

    def start(self):
        """Acts as systemd: runs the unit's command, and waits for readiness and for the watchdog."""
        path = self.root / "notify"
        path.unlink(missing_ok=True)
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(str(path))
            manager.settimeout(DEADLINE)
            command = f"WATCHDOG_PID=$$ exec {PACKAGE}" + re.search(r"ExecStart=(.*)", UNIT)[1]
            environment = ENVIRONMENT | {"NOTIFY_SOCKET": str(path), "WATCHDOG_USEC": "120000000"}
            self.node = subprocess.Popen([*self.enter, "sh", "-c", command], env=environment)
            assert {manager.recv(100).strip() for _ in range(2)} == {b"READY=1", b"WATCHDOG=1"}

    def known_addresses(self):
        book = self.home / "data/addresses"
        return book.read_text().split() if book.exists() else []

    def kill(self):
        self.node.kill()
        self.node.wait()


def create(validators, admin):
    for host in validators:
        host.follow("create keys")
        shutil.copy(host.home / "identity.json", admin.root / f"{host.name}.json")
    assert "warning" not in admin.follow("create genesis")
    admin.follow("create certificates")
    for host in validators:
        for name in ["genesis.json", "seed.txt"]:
            shutil.copy(admin.root / name, host.root)
        files = {"rpc.token": "rpc.token", "cert.pem": f"{host.name}.pem", "key.pem": f"{host.name}-key.pem"}
        for name, source in files.items():
            shutil.copy(admin.root / source, host.config / name)
        assert f"starts as validator {host.name}" in host.follow("join")
        checks = host.follow("configure RPC")
        assert "private and encrypted" in checks and "TLS and a token" in checks


def check_closed(admin, exports):
    """An unlisted account cannot write with the token, and an unlisted node cannot follow with the genesis file."""
    admin.shell("witan keys new --out stranger.key --plain")
    write = exports + "witan tx put greeting spam --from stranger.key || true"
    until("an unlisted signer is refused", lambda: admin.shell(write), lambda said: "only listed signers" in said)
    admin.shell("witan init --home stranger --plain --set node.newcomer=true --set p2p.peers=$(cat seed.txt)")
    admin.shell("cp genesis.json stranger/")
    node = subprocess.Popen([*admin.enter, PACKAGE / "usr/bin/witan", "start", "--home", "stranger"], env=ENVIRONMENT)
    local = "--rpc http://127.0.0.1:27001 || true"
    until("the node is refused", lambda: admin.shell(f"witan explain {local}"), lambda said: "refused by" in said)
    assert not re.search("hello|spam", admin.shell(f"witan state get greeting {local}"))
    node.kill()
    node.wait()


def main():
    assert os.getpid() == 1, "not in a namespace of its own"
    run("ip", "link", "add", "switch", "up", "type", "bridge")
    validators, admin = [Host(f"v{index}") for index in range(4)], Host("admin")
    create(validators, admin)
    for host in validators:
        host.start()
    exports = "".join(line + "\n" for line in BLOCKS["use the network"].splitlines() if line.startswith("export"))
    for host in validators:
        until("all addresses are known", host.known_addresses, lambda addresses: len(addresses) == 4)
    until("v1 has three peers", lambda: admin.shell(exports + "witan status"), lambda status: "peers: 3" in status)
    assert "hello" in admin.follow("use the network")
    plain = admin.shell(exports + "witan status --rpc http://v1.example:27001 || echo refused")
    assert plain.endswith("refused\n"), plain
    admin.follow("restrict signers", exports)
    check_closed(admin, exports)

    # Without the seed, every quorum needs the validator that moves.
    validators[0].kill()
    admin.shell(exports + "witan tx put seed dead --from operator.key")
    validators[3].kill()
    validators[3].become("moved")
    validators[3].follow("advertise")
    validators[3].start()
    admin.shell(exports + "witan tx put v3 moved --from operator.key --wait sealed")
    validators[0].start()
    until(
        "the seed reaches v3",
        lambda: admin.shell(exports + "witan peers --rpc https://v0.example:27001"),
        lambda peers: ADDRESSES["moved"] in peers,
    )
    assert followed == BLOCKS.keys() and len(BLOCKS) == STEPS.count("```sh")


if __name__ == "__main__":
    main()
