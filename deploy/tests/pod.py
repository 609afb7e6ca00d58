"""Runs a pod of the Kubernetes manifest as plain processes. It must run in new network, mount, UTS and PID namespaces.

pod.py FOLDER CHECK
"""

import http.client
import json
import os
import re
import select
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import yaml
from support import DEADLINE, DEPLOY, ENVIRONMENT, WITAN, run, until

FOLDER = Path(sys.argv[1])
ADDRESS, KUBELET, *CLIENTS = (f"192.0.2.{index}" for index in range(1, 8))
SUFFIXES = ["", ".ledger", ".ledger.svc", ".ledger.svc.cluster.local"]
NAMES = [name + suffix for name in ["witan-rpc", "witan-0.witan"] for suffix in SUFFIXES]
FOREIGN_NAME = "witan-rpc.other"


def read(path):
    """Reads a deployment file, with the paths of its volumes moved into the folder."""
    return re.sub(r"(?=/var/lib/witan|/secret|/config)", str(FOLDER), (DEPLOY / path).read_text())


class Pod:
    def __init__(self, seed):
        *_, stateful_set = yaml.safe_load_all(read("kubernetes/witan.yaml"))
        spec = stateful_set["spec"]["template"]["spec"]
        (self.container,) = spec["containers"]
        self.ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        self.variables = dict(re.findall(r"ENV (\w+)=(.*)", read("docker/Dockerfile")))
        references = {"metadata.name": "witan-0", "metadata.namespace": "ledger", "seed": seed}
        for variable in self.container["env"]:
            match variable:
                case {"valueFrom": {"fieldRef": {"fieldPath": key}} | {"configMapKeyRef": {"key": key}}}:
                    self.variables[variable["name"]] = references[key]
                case _:
                    self.variables[variable["name"]] = self.expand(variable["value"])
        run(*spec["initContainers"][0]["command"])
        subprocess.Popen([WITAN, *map(self.expand, self.container["args"])], env=ENVIRONMENT | self.variables)
        until("the pod is ready", lambda: self.probe("readiness"), lambda body: body and json.loads(body)["voting"])

    def expand(self, text):
        return re.sub(r"\$\((\w+)\)", lambda name: self.variables[name[1]], text)

    def execute(self, command, **options):
        return run(WITAN, *command.split(), env=self.variables, **options)

    def connection(self, source, port):
        return http.client.HTTPConnection(ADDRESS, self.ports[port], DEADLINE, (source, 0))

    def probe(self, kind):
        target = self.container[f"{kind}Probe"]["httpGet"]
        return get(self.connection(KUBELET, target["port"]), target["path"])


def get(connection, path):
    """Returns the body of a successful response, or None."""
    try:
        connection.request("GET", path)
        response = connection.getresponse()
    except ConnectionError:
        return None
    return response.read() if response.status == 200 else None


def create_network():
    socket.sethostname("witan-0")
    run("ip", "link", "set", "lo", "up")
    for address in [ADDRESS, KUBELET, *CLIENTS]:
        run("ip", "address", "add", address, "dev", "lo")
    Path("hosts").write_text(" ".join([ADDRESS, *NAMES, FOREIGN_NAME]) + "\n")
    run("mount", "--bind", "hosts", "/etc/hosts")


def create_volumes():
    """Fills the Secret and the ConfigMap, and returns the seed."""
    run("mkdir", "secret", "config")
    Path("secret/password").write_text("a long enough password\n")
    Path("secret/password").chmod(0o440)
    run(WITAN, "init", "--home", "new", "--password-file", "secret/password", "--set", "node.name=witan-0")
    run(WITAN, "genesis", "new", "trial")
    run(WITAN, "genesis", "add-validator", "new/identity.json")
    shutil.copy("genesis.json", "config")
    for key in ["node", "validator"]:
        shutil.copy(f"new/keys/{key}.key", f"secret/witan-0-{key}.key")
    return json.loads(Path("new/identity.json").read_text())["node"] + "@witan-0.witan:27000"


def check_probes(pod):
    clients = [pod.connection(source, "rpc") for source in CLIENTS for _ in range(100)]
    answers = [get(client, "/livez") for client in clients]
    assert all(answers), "a health check on the RPC port fails"
    # At its limit, the node closes either the new connection or an idle one.
    closed = [client for client in clients if not client.sock or select.select([client.sock], [], [], 0)[0]]
    assert closed, "the clients have used up the RPC port"
    idle = [socket.create_connection((ADDRESS, pod.ports["metrics"]), DEADLINE) for _ in range(100)]
    for kind in ["startup", "liveness", "readiness"]:
        assert pod.probe(kind), f"the {kind} probe fails"
    # Had the probes waited for the idle connections to time out, this one would be closed.
    idle[-16].sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
    assert b" 200 " in idle[-16].recv(100)


def check_names(pod):
    for name in NAMES:
        pod.execute(f"status --rpc http://{name}:27001")
    for command in ["status", "state watch a"]:
        refused = pod.execute(f"{command} --rpc http://{FOREIGN_NAME}:27001", check=False)
        assert "HTTP 403" in refused and "rpc.hosts" in refused, refused


def check_commands(pod):
    for command in ["config check", "doctor", "status"]:
        print(pod.execute(command))


def main():
    assert os.getpid() == 1, "not in a namespace of its own"
    os.chdir(FOLDER)
    create_network()
    {"probes": check_probes, "names": check_names, "commands": check_commands}[sys.argv[2]](Pod(create_volumes()))


if __name__ == "__main__":
    main()
