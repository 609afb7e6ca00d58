#!/usr/bin/env python3
"""Packs a `witan` binary into a tarball and a Debian package, and prints their paths.

deploy/dist.py target/release/witan target/dist
"""

import argparse
import gzip
import os
import platform
import shutil
import subprocess
import tempfile
from pathlib import Path

DEPLOY = Path(__file__).resolve().parent
NEEDRESTART = DEPLOY / "needrestart/witan.conf"
NEEDRESTART_CONFFILE = "etc/needrestart/conf.d/witan.conf"
FILES = {
    "lib/systemd/system/witan.service": DEPLOY / "systemd/witan.service",
    "lib/systemd/system/witan-signer.service": DEPLOY / "systemd/witan-signer.service",
    "share/witan/alerts.yml": DEPLOY / "prometheus/alerts.yml",
    "share/witan/grafana.json": DEPLOY / "grafana/witan.json",
    "share/witan/needrestart.conf": NEEDRESTART,
    "share/doc/witan/LICENSE-APACHE": DEPLOY.parent / "LICENSE-APACHE",
    "share/doc/witan/copyright": DEPLOY.parent / "LICENSE-MIT",
}
COMPLETIONS = {
    "bash": "share/bash-completion/completions/witan",
    "zsh": "share/zsh/vendor-completions/_witan",
    "fish": "share/fish/vendor_completions.d/witan.fish",
}
CONTROL = """\
Package: witan
Version: {version}
Architecture: {architecture}
Maintainer: {maintainer}
Section: database
Priority: optional
Depends: {libraries}, passwd
Recommends: openssl
Description: Byzantine fault-tolerant consensus node
 Validators order signed transactions and execute them on a sharded key-value
 ledger. This package contains the node and its command-line client.
"""


def output(*command: str | Path, cwd: Path | None = None) -> str:
    return subprocess.run(command, cwd=cwd, check=True, stdout=subprocess.PIPE, text=True).stdout


def write(path: Path, content: bytes, mode: int = 0o644) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    path.chmod(mode)


def stage(binary: Path, prefix: Path) -> None:
    """Installs all files below `prefix`."""
    write(prefix / "bin/witan", binary.read_bytes(), 0o755)
    output("strip", "--strip-debug", prefix / "bin/witan")
    for name, source in FILES.items():
        write(prefix / name, source.read_bytes())
    for shell, name in COMPLETIONS.items():
        write(prefix / name, output(binary, "completions", shell).encode())
    output(binary, "man", prefix / "share/man/man1")
    for page in list(prefix.glob("share/man/man1/*.1")):
        write(page.with_suffix(".1.gz"), gzip.compress(page.read_bytes(), mtime=0))
        page.unlink()


def libraries(binary: Path, work: Path) -> str:
    """Returns the packages of the shared libraries that the binary needs, with their minimum versions."""
    write(work / "debian/control", b"Source: witan\n")
    return output("dpkg-shlibdeps", "-O", binary, cwd=work).strip().removeprefix("shlibs:Depends=")


def build_deb(prefix: Path, version: str, work: Path, out: Path) -> Path:
    root = work / "package"
    shutil.copytree(prefix, root / "usr")
    architecture = output("dpkg", "--print-architecture").strip()
    control = CONTROL.format(
        version=version,
        architecture=architecture,
        maintainer=os.environ.get("DEB_MAINTAINER", "Witan developers"),
        libraries=libraries(root / "usr/bin/witan", work),
    )
    write(root / "DEBIAN/control", control.encode())
    write(root / NEEDRESTART_CONFFILE, NEEDRESTART.read_bytes())
    write(root / "DEBIAN/conffiles", f"/{NEEDRESTART_CONFFILE}\n".encode())
    for script in (DEPLOY / "debian").iterdir():
        write(root / "DEBIAN" / script.name, script.read_bytes(), 0o755)
    package = out / f"witan_{version}_{architecture}.deb"
    output("dpkg-deb", "--root-owner-group", "-Zzstd", "-z9", "--build", root, package)
    return package


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path)
    parser.add_argument("out", type=Path)
    arguments = parser.parse_args()
    binary, out = arguments.binary.resolve(), arguments.out.resolve()
    os.umask(0o022)
    out.mkdir(parents=True, exist_ok=True)
    version = output(binary, "-V").split()[1]
    name = f"witan-{version}-{platform.machine()}-linux"
    with tempfile.TemporaryDirectory() as folder:
        work = Path(folder)
        stage(binary, work / name)
        output("tar", "--owner=0", "--group=0", "--sort=name", "-czf", out / f"{name}.tar.gz", name, cwd=work)
        print(out / f"{name}.tar.gz")
        if shutil.which("dpkg-shlibdeps") is None:
            parser.exit(1, "error: the Debian package needs dpkg-dev\n")
        print(build_deb(work / name, version, work, out))


if __name__ == "__main__":
    main()
