"""Updates the StatefulSet on a real Kubernetes control plane. No container runs: the test sets the pods' status itself.

It must run in new network and PID namespaces, which end with it.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from support import DEADLINE, DEPLOY, ENVIRONMENT, run, until

MANIFEST = (DEPLOY / "kubernetes/witan.yaml").read_text()
OPTIONS = ["--kubeconfig=kubeconfig", "--cache-dir=cache", "--namespace=ledger"]
ROLLOUT = [DEPLOY / "kubernetes/rollout.sh", *OPTIONS]
NAMES = [f"witan-{index}" for index in range(4)]


def kubectl(command, *arguments, **options):
    return run("kubectl", *OPTIONS, *command.split(), *arguments, **options)


def spawn(name, *command):
    with Path(f"{name}.log").open("w") as log:
        return subprocess.Popen(command, stdout=log, stderr=log, env=ENVIRONMENT)


def start_control_plane():
    run("ip", "link", "set", "lo", "up")
    run("openssl", "genrsa", "-out", "accounts.key")
    Path("tokens").write_text("test,admin,1,system:masters\n")
    spawn("etcd", "etcd")
    server = """kube-apiserver --etcd-servers=http://127.0.0.1:2379 --cert-dir=. --token-auth-file=tokens
        --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --endpoint-reconciler-type=none
        --service-account-issuer=test --service-account-key-file=accounts.key
        --service-account-signing-key-file=accounts.key --disable-admission-plugins=ServiceAccount"""
    spawn("server", *server.split())
    kubectl("config set-cluster test --server=https://127.0.0.1:6443 --certificate-authority=apiserver.crt")
    kubectl("config set-credentials test --token=test")
    kubectl("config set-context test --cluster=test --user=test")
    kubectl("config use-context test")
    until("the API server is ready", lambda: kubectl("get --raw /readyz", check=False), lambda answer: answer == "ok")
    controllers = "--kubeconfig=kubeconfig --controllers=statefulset,disruption --leader-elect=false --secure-port=0"
    spawn("controllers", "kube-controller-manager", *controllers.split())
    kubectl("create namespace ledger")


def apply(image, manifest=MANIFEST):
    kubectl("apply -f -", input=re.sub(r"&image \S+", f"&image {image}", manifest))


def pods_of(image):
    pods = json.loads(kubectl("get pods -o json"))["items"]
    return [pod["metadata"]["name"] for pod in pods if pod["spec"]["containers"][0]["image"] == image]


def expect(image, names):
    until(f"exactly {names} run {image}", lambda: pods_of(image), lambda found: found == sorted(names))


def set_ready(name, is_ready):
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": str(is_ready)}]}
    kubectl(f"patch pod {name} --subresource=status --patch", json.dumps({"status": status}))


def expect_healthy(count):
    query = "get poddisruptionbudget witan -o jsonpath={.status.currentHealthy}"
    until("the budget is current", lambda: kubectl(query), lambda found: found == str(count))


def expect_waiting(updated, down):
    line = f"waiting: {updated} of 4 updated; not voting: {down}\n"
    until(line, Path("rollout.log").read_text, lambda log: line in log)


def check_rollouts():
    print("the default strategy stops a second validator")
    apply("first", re.sub(r"  updateStrategy:\n(    .*\n)+", "", MANIFEST))
    expect("first", NAMES)
    for name in NAMES:
        set_ready(name, name != "witan-1")
    kubectl("set image statefulset/witan witan=second")
    expect("second", ["witan-3"])
    set_ready("witan-3", False)
    expect_healthy(2)

    print("the manifest applies on top of it, and replaces nothing while two are down")
    apply("third")
    rollout = spawn("rollout", *ROLLOUT)
    expect_waiting(0, "witan-1 witan-3")
    assert pods_of("third") == []

    print("the validator that is down goes first, and each must vote before the next")
    set_ready("witan-3", True)
    order = ["witan-1", "witan-0", "witan-2", "witan-3"]
    for count, name in enumerate(order):
        expect_waiting(count, name)
        expect("third", order[: count + 1])
        set_ready(name, True)
    assert rollout.wait(DEADLINE) == 0
    assert "replacing" not in run(*ROLLOUT)

    print("a broken image stops at one validator, and can be taken back")
    apply("broken")
    rollout = spawn("rollout", *ROLLOUT)
    expect_waiting(0, "witan-0")
    expect("broken", ["witan-0"])
    set_ready("witan-0", False)
    apply("third")
    expect("third", NAMES)
    set_ready("witan-0", True)
    assert rollout.wait(DEADLINE) == 0

    print("without a budget, nothing is replaced")
    apply("fourth")
    kubectl("delete poddisruptionbudget witan")
    assert "not found" in run(*ROLLOUT, check=False)
    assert pods_of("third") == NAMES


def main():
    assert os.getpid() == 1, "not in a namespace of its own"
    tools = ["etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "ip", "openssl"]
    if missing := [tool for tool in tools if not shutil.which(tool)]:
        sys.exit(f"error: not on PATH: {', '.join(missing)}")
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        try:
            start_control_plane()
            check_rollouts()
        except AssertionError:
            print(run("tail", *Path().glob("*.log")))
            raise


if __name__ == "__main__":
    main()
