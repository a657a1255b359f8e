"""The phases of `kubeadm init` that need no kubelet, with Quorate as an external etcd."""

import json
import os
import re
import secrets
from pathlib import Path

from api import Api, named
from certificates import CLIENT_CERT, CLIENT_KEY, ETCD_CA, KUBEADM, write_config
from processes import Process, run, wait_until
from stores import Quorate

PORT = 6443
# These checks judge the host. Those of the external etcd stay fatal.
HOST_CHECKS = [
    "NumCPU",
    "Mem",
    "SystemVerification",
    "KubeletVersion",
    "CRI",
    "FileContent--proc-sys-net-ipv4-ip_forward",
    *(f"FileExisting-{program}" for program in ("losetup", "mount", "cp")),
]
SYSTEM = "namespaces/kube-system"
# The phases that write to the cluster. Each has an object, and a text that must then be in it.
UPLOADS = {
    "upload-config all": (f"/api/v1/{SYSTEM}/configmaps/kubeadm-config", "external:"),
    "upload-certs --upload-certs": (f"/api/v1/{SYSTEM}/secrets/kubeadm-certs", "external-etcd.crt"),
    "mark-control-plane": ("/api/v1/nodes/control", "node-role.kubernetes.io/control-plane"),
    "bootstrap-token": ("/api/v1/namespaces/kube-public/configmaps/cluster-info", "kubeconfig"),
    "addon all": (f"/apis/apps/v1/{SYSTEM}/daemonsets", "kube-proxy"),
}


def phase(words):
    # With this root, kubeadm sees no file, program or socket of the host.
    run(KUBEADM, f"--rootfs={Path.cwd()}", "init", "phase", *words.split(), "--config=/kubeadm.yaml")


def start_server():
    """Stands in for the kubelet: runs the command of the manifest, and registers the Node."""
    manifest = Path("etc/kubernetes/manifests/kube-apiserver.yaml").read_text()
    flags = re.findall(r"^ +- (--.*)$", manifest.replace("=/pki/", "=pki/"), re.MULTILINE)
    api = Api(PORT, token := secrets.token_hex())
    Path("tokens.csv").write_text(f"{token},tester,tester,system:masters\n")
    program = Path(os.environ["KUBE_BIN"], "kube-apiserver")
    Process(program.name, program, *flags, "--bind-address=127.0.0.1", "--token-auth-file=tokens.csv").start()
    wait_until("the API server is ready", lambda: api.get("/readyz"))
    node = named("control")
    node["metadata"] |= {"labels": {"kubernetes.io/hostname": "control"}}
    status, body = api.send("POST", "/api/v1/nodes", node)
    assert status == 201, body
    return api


def upload(api, words, path, text):
    phase(words)
    assert text in json.dumps(api.get(path)), f"{path} lacks {text}"


def run_phases(report):
    files = {"caFile": f"/{ETCD_CA}", "certFile": f"/{CLIENT_CERT}", "keyFile": f"/{CLIENT_KEY}"}
    etcd = {"external": {"endpoints": Quorate().endpoints.split(","), **files}}
    write_config(certificatesDir="/pki", controlPlaneEndpoint=f"127.0.0.1:{PORT}", etcd=etcd)
    Path("etc").mkdir()
    Path("etc/hosts").write_text("127.0.0.1 control\n")
    Path("etc/nsswitch.conf").write_text("hosts: files\n")
    # A dry run makes all checks, but pulls no images.
    preflight = f"preflight --dry-run --ignore-preflight-errors={','.join(HOST_CHECKS)}"
    for words in (preflight, "certs all", "kubeconfig all", "etcd local", "control-plane all"):
        report.check(words.split()[0], phase, words)
    if report.failed:
        return
    api = start_server()
    for words, wanted in UPLOADS.items():
        report.check(words.split()[0], upload, api, words, *wanted)
