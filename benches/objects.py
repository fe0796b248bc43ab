#!/usr/bin/env python3
"""Measures `veritar list --objects` on a large etcd snapshot and a large registry, and on a tenth of each.

Usage: objects.py PROGRAM WORK

The peer restores the snapshot, starts etcd on it, and asks for its keys, which must be the same. The data stays in the
directory WORK for further runs, and needs 10 GB. This needs etcd and etcdctl 3.4 or 3.5.
"""

import base64
import contextlib
import hashlib
import json
import os
import pathlib
import shutil
import socket
import statistics
import subprocess
import sys
import tarfile
import time
import urllib.request

KEYS, VALUE_BYTES, TAGS, RUNS = 500_000, 3500, 200_000, 3
KEYS_IN_REQUEST = 125
ENVIRONMENT = {**os.environ, "ETCDCTL_API": "3"}


def free_address():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"http://127.0.0.1:{listener.getsockname()[1]}"


def etcdctl(*arguments):
    return subprocess.run(["etcdctl", *arguments], env=ENVIRONMENT, check=True, capture_output=True).stdout


@contextlib.contextmanager
def etcd(directory):
    """Runs etcd on a data directory, and yields its address once it has bound the port."""
    client, peer = free_address(), free_address()
    addresses = [f"--listen-client-urls={client}", f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}"]
    # With these short times, the peer does not wait for its election.
    tuning = ["--quota-backend-bytes=8000000000", "--heartbeat-interval=10", "--election-timeout=50"]
    server = subprocess.Popen(["etcd", f"--data-dir={directory}", *addresses, *tuning], stderr=subprocess.DEVNULL)
    try:
        while (
            f":{int(client.rpartition(':')[2]):04X} 00000000:0000 0A" not in pathlib.Path("/proc/net/tcp").read_text()
        ):
            if server.poll() is not None:
                sys.exit("etcd has not started")
            time.sleep(0.01)
        yield client
    finally:
        server.kill()
        server.wait()
        shutil.rmtree(directory)


def write_snapshot(path, keys):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def put(number):
        key = f"/registry/secrets/namespace-{number % 997}/service-account-token-{number}"
        pair = {"key": key.encode(), "value": os.urandom(VALUE_BYTES)}
        return {"request_put": {name: base64.b64encode(content).decode() for name, content in pair.items()}}

    with etcd("data") as address:
        for first in range(0, keys, KEYS_IN_REQUEST):
            request = {"success": [put(number) for number in range(first, first + KEYS_IN_REQUEST)]}
            opener.open(f"{address}/v3/kv/txn", json.dumps(request).encode()).read()
        etcdctl("--endpoints", address, "snapshot", "save", path)


def write_registry(path, tags):
    """Writes the storage of a registry in which each image has five blobs of its own."""
    with open(path, "wb") as archive:

        def add(name, content):
            header = tarfile.TarInfo(f"docker/registry/v2/{name}")
            header.size = len(content)
            archive.write(header.tobuf(tarfile.USTAR_FORMAT) + content + bytes(-len(content) % 512))

        def add_blob(content):
            digest = hashlib.sha256(content).hexdigest()
            add(f"blobs/sha256/{digest[:2]}/{digest}/data", content)
            return {"digest": f"sha256:{digest}", "size": len(content)}

        for number in range(tags):
            config, *layers = (add_blob(f"{number} {part}".encode()) for part in range(4))
            manifest = add_blob(json.dumps({"schemaVersion": 2, "config": config, "layers": layers}).encode())
            tag = f"repositories/team-{number % 40}/app-{number % 2000}/_manifests/tags/build-{number}"
            add(f"{tag}/current/link", manifest["digest"].encode())
        archive.write(bytes(1024))


def list_objects(program, path):
    """Returns the seconds, the paths and the MiB of one run."""
    started = time.monotonic()
    timed = ["/usr/bin/time", "--format=%M", program, "list", "--objects", "--format=names", path]
    result = subprocess.run(timed, check=True, capture_output=True)
    return time.monotonic() - started, result.stdout.split(), int(result.stderr) // 1024


def restore_and_list(path):
    """Returns the seconds and the keys of one run."""
    started = time.monotonic()
    etcdctl("snapshot", "restore", path, "--data-dir=restored")
    with etcd("restored") as address:
        keys = etcdctl("--endpoints", address, "--command-timeout=10m", "get", "/", "--prefix", "--keys-only")
        seconds = time.monotonic() - started
    return seconds, keys.split()


def measure(program, path, count):
    ours, peers, memory = [], [], 0
    for _ in range(RUNS):
        seconds, paths, mebibytes = list_objects(program, path)
        assert len(paths) == count, f"{path}: {len(paths)} objects"
        ours.append(seconds)
        memory = max(memory, mebibytes)
        if path.endswith(".db"):
            seconds, keys = restore_and_list(path)
            assert paths == [b"etcd" + key for key in keys], f"{path}: etcd has other keys"
            peers.append(seconds)

    own = statistics.median(ours)
    peer = f"{statistics.median(peers):.2f} | {statistics.median(peers) / own:.1f}" if peers else " | "
    print(f"| {path} | {os.path.getsize(path) >> 20} | {own:.2f} | {memory} | {peer} |", flush=True)


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    program = os.path.abspath(sys.argv[1])
    os.makedirs(sys.argv[2], exist_ok=True)
    os.chdir(sys.argv[2])

    inputs = [(f"{keys}-keys.db", write_snapshot, keys) for keys in (KEYS // 10, KEYS)]
    inputs += [(f"{tags}-tags.tar", write_registry, tags) for tags in (TAGS // 10, TAGS)]
    for path, write, count in inputs:
        if not os.path.exists(path):
            write("partial", count)
            os.rename("partial", path)
    os.sync()

    print("| input | MiB | veritar, s | memory, MiB | peer, s | ratio |\n|---|--:|--:|--:|--:|--:|")
    for path, _, count in inputs:
        measure(program, path, count)


if __name__ == "__main__":
    main()
