"""Traces of a local network, decoded with the OpenTelemetry project's protocol buffers."""

import json
import socket
import sys
import tempfile
import threading
import time
import unittest
import urllib.request
from collections import defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import (
    ExportTraceServiceRequest,
    ExportTraceServiceResponse,
)
from support import DEADLINE, DEPLOY, WITAN, run, until

NODES = {"n0", "n1", "n2", "n3"}
PHASES = ["2pc.begin", "2pc.prepare", "2pc.decide", "2pc.finish"]


def attributes(owner):
    return {it.key: getattr(it.value, it.value.WhichOneof("value")) for it in owner.attributes}


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.paths.append(self.path)
        request = ExportTraceServiceRequest.FromString(self.rfile.read(int(self.headers["content-length"])))
        for batch in request.resource_spans if self.path == "/v1/traces" else []:
            node = attributes(batch.resource)["witan.node.name"]
            self.server.spans += [(node, span) for scope in batch.scope_spans for span in scope.spans]
        self.send_response(200)
        self.send_header("content-length", str(len(self.server.answer)))
        self.end_headers()
        self.wfile.write(self.server.answer)

    def log_message(self, *_):
        pass


class TracingTest(unittest.TestCase):
    def start(self, port, one_in, **env):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(run, WITAN, "testnet", "down", cwd=self.folder)
        env |= {"WITAN_TRACING__ENDPOINT": f"http://127.0.0.1:{port}", "WITAN_TRACING__SAMPLE_ONE_IN": str(one_in)}
        run(WITAN, "testnet", "up", "--detach", "--port-base", "0", "--shards", "2", cwd=self.folder, env=env)
        self.network = json.loads((self.folder / ".witan/local/testnet.json").read_text())

    def serve(self):
        server = self.enterContext(ThreadingHTTPServer(("127.0.0.1", 0), Receiver))
        server.spans, server.paths, server.answer = [], [], b""
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        return server

    def start_with_receiver(self, one_in, **env):
        self.receiver = self.serve()
        self.start(self.receiver.server_port, one_in, **env)

    def call(self, method, headers=None, **params):
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()
        headers = {"content-type": "application/json"} | (headers or {})
        request = urllib.request.Request(self.network["nodes"][0]["rpc"], body, headers)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=DEADLINE) as response:
            answer = json.load(response)
        self.assertNotIn("error", answer)
        return answer["result"]

    def put(self, keys, value="v", headers=None, wait="applied"):
        account = self.network["accounts"][0]
        tx = {
            "chain": self.network["chain"],
            "signer": account["address"],
            "salt": "1",
            "expiresAtMs": int(time.time() * 1000) + 60_000,
            "checks": [],
            "ops": [{"op": "put", "key": key, "value": value} for key in keys],
        }
        message = bytes.fromhex(self.call("tx_prepare", unsigned=tx, encoding="utf8")["signingBytes"][2:])
        key = Ed25519PrivateKey.from_private_bytes(bytes.fromhex(account["secret"][2:]))
        tx["signature"] = "0x" + key.sign(message).hex()
        return bytes.fromhex(self.call("tx_submit", headers, tx=tx, wait=wait, encoding="utf8")["txId"][2:])

    def nodes_by_name(self, tx_id):
        found = defaultdict(set)
        for node, span in list(self.receiver.spans):
            if span.trace_id == tx_id[:16]:
                found[span.name].add(node)
        return found

    def test_a_cross_shard_transaction_forms_one_trace_from_all_nodes(self):
        self.start_with_receiver(1)
        caller = {"traceparent": f"00-{'ab' * 16}-{'cd' * 8}-01"}
        # Large enough to travel in a batch, and small enough not to bypass one.
        tx_id = self.put([f"key{index}" for index in range(8)], "v" * 600, caller)
        names = [*PHASES, "batch"]
        until(
            "all phases arrive",
            lambda: self.nodes_by_name(tx_id),
            lambda found: found["submit"] and all(found[name] == NODES for name in names),
        )

        self.assertEqual({span.trace_id for _, span in self.receiver.spans}, {tx_id[:16]})
        spans = {span.span_id: (node, span) for node, span in self.receiver.spans}
        self.assertEqual(len(spans), len(self.receiver.spans))
        children = defaultdict(list)
        for _, span in spans.values():
            self.assertLessEqual(span.start_time_unix_nano, span.end_time_unix_nano)
            children[span.parent_span_id].append(span)
        (root,) = children.pop(b"")
        self.assertLessEqual(set(children), set(spans))
        self.assertEqual((root.name, attributes(root)["witan.tx.status"]), ("submit", "committed"))
        self.assertEqual([(it.trace_id, it.span_id) for it in root.links], [(b"\xab" * 16, b"\xcd" * 8)])
        for node in NODES:
            own = {span.name: span for span in children[root.span_id] if spans[span.span_id][0] == node}
            phases = [own[name] for name in PHASES]
            self.assertIn([attributes(span)["witan.group"] for span in phases], ([1, 2, 1, 2], [2, 1, 2, 1]))
            for phase in phases:
                self.assertEqual([span.name for span in children[phase.span_id]], ["propose", "execute", "seal"])

    def test_all_nodes_sample_the_same_transactions(self):
        self.start_with_receiver(4)
        ids = [self.put([f"key{index}"], wait="sealed") for index in range(80)]
        sampled = [tx_id for tx_id in ids if tx_id[24] < 64]
        until(
            "the samples arrive",
            lambda: [self.nodes_by_name(tx_id)["commit"] for tx_id in sampled],
            lambda found: all(nodes == NODES for nodes in found),
        )
        run(WITAN, "testnet", "down", cwd=self.folder)
        self.assertEqual({span.trace_id for _, span in self.receiver.spans}, {tx_id[:16] for tx_id in sampled})

    def test_local_requests_bypass_the_proxy_of_the_environment(self):
        proxy = self.serve()
        url = f"http://127.0.0.1:{proxy.server_port}"
        env = {"http_proxy": url, "all_proxy": url, "no_proxy": ""}
        env |= {name.upper(): value for name, value in env.items()}
        self.start_with_receiver(1, **env)
        run(WITAN, "tx", "put", "key", "value", cwd=self.folder, env=env)
        run(sys.executable, DEPLOY.parent / "clients/python/example.py", cwd=self.folder, env=env)
        until("spans arrive", lambda: self.receiver.spans or proxy.paths)
        self.assertEqual(proxy.paths, [])

    def test_a_partial_rejection_is_logged(self):
        self.start_with_receiver(1)
        answer = ExportTraceServiceResponse(partial_success={"rejected_spans": 2, "error_message": "too old"})
        self.receiver.answer = answer.SerializeToString()
        self.put(["key"])
        (log,) = self.folder.glob(".witan/local/n0/*.log")
        text = until("the rejection is logged", log.read_text, lambda text: "too old" in text)
        self.assertRegex(text, 'WARN .* rejected some spans spans=2 reason="too old"')

    def test_a_collector_that_never_answers_stops_nothing_and_is_logged_once(self):
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.start(silent.getsockname()[1], 1)
        (log,) = self.folder.glob(".witan/local/n0/*.log")
        until(
            "the outage is logged", lambda: self.put(["key"]) and log.read_text(), lambda text: "dropping spans" in text
        )
        self.put(["key"])
        run(WITAN, "testnet", "down", cwd=self.folder)
        self.assertEqual(log.read_text().count("dropping spans"), 1)
        self.assertRegex(log.read_text(), "INFO .* stopped")
