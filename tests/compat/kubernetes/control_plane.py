"""The API server, the controller manager and the scheduler on one store."""

import json
import os
import secrets
from pathlib import Path

from api import Api
from certificates import CLIENT_CERT, CLIENT_KEY, ETCD_CA
from processes import Process, wait_until


class ControlPlane:
    """The API server starts at once. The controllers start on request. Planes on the same store need different numbers."""

    def __init__(self, store, server_flags=(), controller_flags=(), number=1, environment=None):
        self.store, self.name, self.environment = store, f"{store.name}-plane-{number}", environment
        self.api = Api(store.port + 42 + number, token := secrets.token_hex())
        tokens = Path(f"{self.name}-tokens.csv")
        tokens.write_text(f"{token},tester,tester,system:masters\n")
        self.server = self.process(
            "kube-apiserver",
            f"--etcd-servers={store.endpoints}",
            f"--etcd-cafile={ETCD_CA}",
            f"--etcd-certfile={CLIENT_CERT}",
            f"--etcd-keyfile={CLIENT_KEY}",
            f"--secure-port={self.api.port}",
            "--tls-cert-file=pki/apiserver.crt",
            "--tls-private-key-file=pki/apiserver.key",
            f"--token-auth-file={tokens}",
            "--authorization-mode=Node,RBAC",
            "--service-account-issuer=https://127.0.0.1",
            "--service-account-key-file=pki/sa.pub",
            "--service-account-signing-key-file=pki/sa.key",
            "--service-cluster-ip-range=10.96.0.0/12",
            "--advertise-address=127.0.0.1",
            # An endpoint of a Service cannot have a loopback address.
            "--endpoint-reconciler-type=none",
            *server_flags,
        )
        shared = [f"--kubeconfig={self.write_kubeconfig(token)}", "--secure-port=0", "--kube-api-qps=100", *controller_flags]
        self.controllers = [
            self.process("kube-scheduler", *shared),
            # The lifecycle controller would give up the Nodes, which have no kubelet.
            self.process("kube-controller-manager", *shared, "--controllers=*,-node-lifecycle-controller", "--flex-volume-plugin-dir=plugins"),
        ]
        self.start_server()

    def process(self, program, *flags):
        path = Path(os.environ["KUBE_BIN"], program)
        return Process(f"{self.name}-{program}", path, "--bind-address=127.0.0.1", *flags, environment=self.environment)

    def write_kubeconfig(self, token):
        cluster = {"server": f"https://127.0.0.1:{self.api.port}", "certificate-authority": "pki/ca.crt"}
        config = {
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        path = Path(f"{self.name}.kubeconfig")
        path.write_text(json.dumps(config))
        return path

    def start_server(self):
        self.server.start()
        wait_until("the API server is ready", lambda: self.api.get("/readyz"))

    def start_controllers(self):
        """A controller that later loses its election exits, which fails the next wait."""
        for controller in self.controllers:
            controller.start()
        wait_until("the controllers work", lambda: self.api.get("/api/v1/namespaces/default/serviceaccounts/default"))

    def kill_controllers(self):
        for controller in self.controllers:
            controller.kill()

    def kill(self):
        self.kill_controllers()
        self.server.kill()
