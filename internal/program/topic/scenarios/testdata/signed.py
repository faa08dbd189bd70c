"""Verifies deliveries with the library of Standard Webhooks before, during and after a rotation.
The argument is the URL of /v1/."""

import base64
import http.client
import json
import queue
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import urlsplit

from standardwebhooks.webhooks import Webhook, WebhookVerificationError

SERVER = urlsplit(sys.argv[1])
OLD, NEW = ("whsec_" + base64.b64encode(bytes(range(256 - n, 256))).decode() for n in (24, 64))
posts = queue.Queue()


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        posts.put((self.rfile.read(int(self.headers["Content-Length"])), dict(self.headers)))
        self.send_response(204)
        self.end_headers()


def request(method, path, value, media="application/json"):
    connection = http.client.HTTPConnection(SERVER.netloc, timeout=60)
    body = json.dumps(value, ensure_ascii=False).encode()
    connection.request(method, SERVER.path + path, body, {"Content-Type": media})
    response = connection.getresponse()
    assert response.status == 204, response.read()


def verifies(secret, body, headers):
    try:
        Webhook(secret).verify(body, headers)
    except WebhookVerificationError:
        return False
    return True


receiver = HTTPServer(("127.0.0.1", 0), Receiver)
threading.Thread(target=receiver.serve_forever, daemon=True).start()
url = f"http://127.0.0.1:{receiver.server_port}"
event = {"specversion": "1.0", "id": "1", "source": "s", "type": "t", "data": {"city": "Zürich"}}
for secrets in {"secret": OLD}, {"secret": NEW, "old_secret": OLD}, {"secret": NEW}, {"secret": "none"}:
    request("PUT", "topics/signed/subscriptions/a", {"url": url, **secrets})
    request("POST", "topics/signed", event, "application/cloudevents+json")
    body, headers = posts.get(timeout=60)
    for secret in OLD, NEW:
        assert verifies(secret, body, headers) == (secret in secrets.values()), (secrets, headers)
        assert not verifies(secret, body + b" ", headers)
