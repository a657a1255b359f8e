"""The certificates of a control plane, as kubeadm creates them."""

import json
import os
import ssl
from pathlib import Path

from processes import run

ETCD_CA = "pki/etcd/ca.crt"
ETCD_CERT, ETCD_KEY = "pki/etcd/server.crt", "pki/etcd/server.key"
CLIENT_CERT, CLIENT_KEY = "pki/apiserver-etcd-client.crt", "pki/apiserver-etcd-client.key"
CLIENT_NAME = "kube-apiserver-etcd-client"
KUBEADM = Path(os.environ["KUBE_BIN"], "kubeadm")


def write_config(**settings):
    # With a version, an address and a socket, kubeadm has nothing to look up. It refuses a loopback
    # address, so it gets one that is reserved for examples and appears only in the certificates.
    node = {
        "kind": "InitConfiguration",
        "localAPIEndpoint": {"advertiseAddress": "192.0.2.1"},
        "nodeRegistration": {"name": "control", "criSocket": f"unix://{Path.cwd()}/unused.sock"},
    }
    cluster = {
        "kind": "ClusterConfiguration",
        "kubernetesVersion": run(KUBEADM, "version", "--output=short").strip(),
        "certificatesDir": f"{Path.cwd()}/pki",
        "apiServer": {"certSANs": ["127.0.0.1"]},
        **settings,
    }
    documents = [json.dumps({"apiVersion": "kubeadm.k8s.io/v1beta4", **part}) for part in (node, cluster)]
    Path("kubeadm.yaml").write_text("\n---\n".join(documents))


def create():
    write_config()
    run(KUBEADM, "init", "phase", "certs", "all", "--config=kubeadm.yaml")


def client_context(authority, certificate=None, key=None):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(authority)
    if certificate:
        context.load_cert_chain(certificate, key)
    return context
