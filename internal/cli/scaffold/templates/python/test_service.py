"""Runs the service against a real server, with empty data and free ports. It needs `holdfast` in PATH."""

import contextlib
import json
import os
import socket
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path

TIMEOUT = 60  # seconds


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        listeners = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [listener.getsockname()[1] for listener in listeners]


MAIN_PORT, CLIENTS_PORT, SERVICE_PORT = free_ports(3)


def start(*command: str) -> subprocess.Popen[bytes]:
    process = subprocess.Popen(command, env={**os.environ, "SERVICE_PORT": str(SERVICE_PORT)})
    unittest.addModuleCleanup(process.wait)
    unittest.addModuleCleanup(process.kill)
    return process


def post(port: int, path: str, value: object, headers: dict[str, str] | None = None) -> object:
    """Returns the answer to a request with JSON, or raises OSError."""
    request = urllib.request.Request(
        f"http://127.0.0.1:{port}/{path}", json.dumps(value).encode(), {"content-type": "application/json", **(headers or {})}
    )
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=TIMEOUT) as response:
            return json.loads(response.read() or "null")
    except urllib.error.HTTPError as error:
        with error:
            raise OSError(f"{path}: {error.code} {error.read().decode()}") from None


def setUpModule() -> None:
    data = unittest.enterModuleContext(tempfile.TemporaryDirectory())
    addresses = ["--listen", f"127.0.0.1:{MAIN_PORT}", "--services", f"127.0.0.1:{CLIENTS_PORT}"]
    server = start("holdfast", "serve", "--data", data, "--log-level", "warn", *addresses)
    service = start(sys.executable, str(Path(__file__).with_name("service.py")))
    deadline = time.monotonic() + TIMEOUT
    while True:  # the registration succeeds when both listen
        try:
            post(MAIN_PORT, "deployments", {"uri": f"http://127.0.0.1:{SERVICE_PORT}"})
            return
        except OSError:
            if time.monotonic() > deadline or server.poll() is not None or service.poll() is not None:
                raise
            time.sleep(0.1)


class ServiceTest(unittest.TestCase):
    def test_each_visitor_has_a_count(self) -> None:
        self.assertEqual(post(CLIENTS_PORT, "Greeter/greet", "ann"), "Hello ann, this is visit 1")
        self.assertEqual(post(CLIENTS_PORT, "Greeter/greet", "ann"), "Hello ann, this is visit 2")
        self.assertEqual(post(CLIENTS_PORT, "Greeter/greet", "bob"), "Hello bob, this is visit 1")

    def test_a_repeated_request_counts_once(self) -> None:
        headers = {"idempotency-key": "order-7"}
        self.assertEqual(post(CLIENTS_PORT, "Counter/orders/add", 5, headers), 5)
        self.assertEqual(post(CLIENTS_PORT, "Counter/orders/add", 5, headers), 5)
        self.assertEqual(post(CLIENTS_PORT, "Counter/orders/add", 1), 6)
