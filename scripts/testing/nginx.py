#!/usr/bin/env python3
"""Runs nginx on loopback with the configuration of docs/reverse-proxy.md, for tests.

Prints one line of JSON with the proxy's URLs and its CA file, after which connections are accepted. Stops nginx when
stdin is closed, so that even a killed test leaves no process behind.
"""

import argparse
import json
import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path

GUIDE = Path(__file__).resolve().parents[2] / "docs/reverse-proxy.md"

# Other ways to configure a proxy, and ways to get it wrong.
LOCATIONS = """
    location /defaults/ { proxy_pass http://NODE/; }
    location = /exact { proxy_pass http://NODE/; include upgrade.conf; }
    location /deep/prefix { proxy_pass http://NODE/; include upgrade.conf; }
    location /private/ { proxy_pass http://NODE/; include upgrade.conf; auth_basic w; auth_basic_user_file users; }
    location /down/ { proxy_pass http://unix:/nonexistent/witan.sock:/; }
    location /moved/ { return 302 /witan/; }
    location /page/ { return 200 "<html></html>"; }
    location / { return 404; }
"""
UPGRADE = """
proxy_http_version 1.1;
proxy_set_header Upgrade $http_upgrade;
proxy_set_header Connection $connection_upgrade;
"""
USERS = "ann:{PLAIN}s3cret/@\n"


def make_certificates(folder: Path) -> None:
    """Creates a CA, and a certificate for the loopback addresses but not for the name localhost."""
    key = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
    extensions = "-addext subjectAltName=IP:127.0.0.1,IP:::1 -addext basicConstraints=CA:FALSE"
    for arguments in [
        "-keyout ca.key -out ca.pem -subj /CN=test-ca -addext keyUsage=critical,keyCertSign",
        f"-keyout key.pem -out cert.pem -subj /CN=proxy -CA ca.pem -CAkey ca.key {extensions}",
    ]:
        subprocess.run(f"{key} {arguments}".split(), cwd=folder, check=True, capture_output=True)


def configuration(folder: Path, node: str, listen: list[str]) -> str:
    text = GUIDE.read_text().split("```nginx\n")[1].split("```")[0]
    listeners = "".join(f"listen {address};" for address in listen)
    for old, new in {
        "127.0.0.1:27001": node,
        "listen 443 ssl http2;": listeners + LOCATIONS.replace("NODE", node),
        "/etc/ssl/witan": str(folder),
    }.items():
        if old not in text:
            sys.exit(f"{GUIDE.name} no longer has {old!r}")
        text = text.replace(old, new)
    kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    temporary = "".join(f"{kind}_temp_path {kind};" for kind in kinds)
    main = "daemon off; pid nginx.pid; error_log error.log; events {}"
    if os.getuid() == 0:
        main += " user root;"
    return f"{main}\nhttp {{\naccess_log off; {temporary}\n{text}}}\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="a folder for the proxy's files")
    parser.add_argument("node", help="the node's URL, such as http://127.0.0.1:27001")
    arguments = parser.parse_args()
    nginx = shutil.which("nginx") or shutil.which("nginx", path="/usr/sbin")
    if nginx is None:
        sys.exit("nginx is missing: run scripts/install/install-nginx.sh")
    folder = arguments.folder.resolve()
    folder.mkdir(parents=True, exist_ok=True)
    make_certificates(folder)

    # nginx cannot pick a free port, but it inherits the listening sockets that the variable NGINX names.
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(2)]
    sockets.append(socket.create_server(("::1", 0), family=socket.AF_INET6))
    for listener in sockets:
        listener.setblocking(False)
    ports = [listener.getsockname()[1] for listener in sockets]
    plain, tls, ipv6 = f"127.0.0.1:{ports[0]}", f"127.0.0.1:{ports[1]}", f"[::1]:{ports[2]}"

    node = arguments.node.removeprefix("http://")
    (folder / "nginx.conf").write_text(configuration(folder, node, [plain, f"{tls} ssl http2", f"{ipv6} ssl"]))
    (folder / "upgrade.conf").write_text(UPGRADE)
    (folder / "users").write_text(USERS)
    urls = {"http": f"http://{plain}", "https": f"https://{tls}", "ipv6": f"https://{ipv6}"}
    descriptors = [listener.fileno() for listener in sockets]
    command = [nginx, "-p", str(folder), "-c", "nginx.conf", "-e", "stderr"]
    environment = {"NGINX": "".join(f"{descriptor};" for descriptor in descriptors)}
    with subprocess.Popen(command, env=environment, pass_fds=descriptors, stdin=subprocess.DEVNULL) as process:
        try:
            # Clients then get an error, instead of waiting, if nginx fails.
            for listener in sockets:
                listener.close()
            print(json.dumps({**urls, "ca": str(folder / "ca.pem")}), flush=True)
            sys.stdin.read()
        finally:
            process.terminate()


if __name__ == "__main__":
    main()
