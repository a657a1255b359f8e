"""A client of the API server, and the objects that the tests create."""

import base64
import json
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPSConnection

from certificates import client_context
from processes import FAILURES, PATIENCE, wait_until

# The API server closes a connection that is idle for 90 s.
IDLE_SECONDS_MAX = 30
WIDGETS = "/apis/quorate.test/v1/widgets"


def named(name, **fields):
    return {"metadata": {"name": name}, **fields}


def name_of(item):
    return item["metadata"]["name"]


def revision_of(item):
    return int(item["metadata"]["resourceVersion"])


def payload(size):
    """Returns new data for a Secret or a ConfigMap. Only a Secret stores it without base64."""
    return {"payload": base64.b64encode(os.urandom(size)).decode()}


def event(name, namespace, message="created"):
    return named(name, message=message, involvedObject={"kind": "Pod", "namespace": namespace, "name": "absent"})


def widget(name):
    return named(name, apiVersion="quorate.test/v1", kind="Widget", data=payload(30))


def in_parallel(function, items, threads=8):
    with ThreadPoolExecutor(threads) as pool:
        return list(pool.map(function, items))


class Api:
    """Each thread has a connection of its own."""

    def __init__(self, port, token):
        self.port, self.headers = port, {"Authorization": f"Bearer {token}"}
        self.context = client_context("pki/ca.crt")
        self.local = threading.local()

    def connect(self):
        return HTTPSConnection("127.0.0.1", self.port, context=self.context, timeout=PATIENCE)

    def send(self, method, path, body=None):
        """Returns the status and the body of the response. A body that is a text is sent as YAML."""
        if time.monotonic() > getattr(self.local, "fresh_until", 0):
            self.local.connection = self.connect()
        self.local.fresh_until = time.monotonic() + IDLE_SECONDS_MAX
        connection = self.local.connection
        if isinstance(body, str):
            content_type = "application/yaml"
        else:
            content_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
            body = body and json.dumps(body)
        try:
            connection.request(method, path, body and body.encode(), {**self.headers, "Content-Type": content_type})
            response = connection.getresponse()
            text = response.read().decode()
        except FAILURES:
            connection.close()
            raise
        return response.status, json.loads(text) if response.getheader("Content-Type") == "application/json" else text

    def status(self, method, path, body=None):
        return self.send(method, path, body)[0]

    def require(self, method, path, body=None):
        status, response = self.send(method, path, body)
        assert status < 300, f"{method} {path}: {status} {str(response)[:400]}"
        return response

    def get(self, path):
        return self.require("GET", path)

    def create(self, path, item):
        return self.require("POST", path, item)

    def patch(self, path, **fields):
        return self.require("PATCH", path, fields)

    def delete(self, path):
        return self.require("DELETE", path)

    def ensure(self, path, item):
        wait_until(f"{path} has {name_of(item)}", lambda: self.status("POST", path, item) in (201, 409))
        return f"{path}/{name_of(item)}"

    def watch(self, path, query):
        """Yields the type and the object of each event, for a minute."""
        with closing(self.connect()) as connection:
            connection.request("GET", f"{path}?watch=true&timeoutSeconds=60&{query}", headers=self.headers)
            response = connection.getresponse()
            if response.status != 200:
                yield "ERROR", json.load(response)
                return
            for line in response:
                if line.endswith(b"\n"):
                    change = json.loads(line)
                    yield change["type"], change["object"]

    def namespace(self, name):
        return self.ensure("/api/v1/namespaces", named(name))

    def define_widgets(self):
        schema = {"type": "object", "properties": {"data": {"type": "object", "additionalProperties": {"type": "string"}}}}
        version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
        spec = {"group": "quorate.test", "names": {"kind": "Widget", "plural": "widgets"}, "scope": "Cluster", "versions": [version]}
        self.ensure("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", named("widgets.quorate.test", spec=spec))
        wait_until("widgets are served", lambda: self.get(WIDGETS))

    def deploy(self, namespace, replicas):
        """Creates a Deployment, and Nodes for its pods. Returns the path of the Deployment."""
        for number in range(5):
            self.ensure("/api/v1/nodes", named(f"worker-{number}", status={"capacity": {"pods": "110"}}))
        labels = {"app": "web"}
        # Without a kubelet, no Node becomes ready, and nobody confirms the end of a pod.
        pod = {"containers": [{"name": "web", "image": "unused"}], "tolerations": [{"operator": "Exists"}], "terminationGracePeriodSeconds": 0}
        spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
        self.namespace(namespace)
        return self.ensure(f"/apis/apps/v1/namespaces/{namespace}/deployments", named("web", spec=spec))

    def wait_for_pods(self, namespace, count):
        def are_scheduled():
            pods = self.get(f"/api/v1/namespaces/{namespace}/pods")["items"]
            return len(pods) == count and all("nodeName" in pod["spec"] for pod in pods)

        wait_until(f"{count} pods are scheduled", are_scheduled)
