"""Kubernetes on Quorate. tests/compat/kubernetes.sh sets the environment and describes the commands."""

import os
import shutil
import signal
import sys
import tempfile

import certificates
from checks import CHECKS, compare_lists, run_checks
from kubeadm import run_phases
from move import move_and_return
from processes import Process
from report import Report
from scale import GROUP, Scale
from soak import Soak
from stores import Etcd, Quorate


def choose(arguments):
    """Returns the test, as a function of the report."""
    match arguments:
        case ["checks" | "control" as command, *names]:
            if not set(names) <= CHECKS.keys():
                sys.exit(f"the checks are: {' '.join(CHECKS)}")
            return lambda report: run_checks(report, Quorate() if command == "checks" else Etcd(), names)
        case ["lists"]:
            return compare_lists
        case ["soak"]:
            return choose(["soak", "60"])
        case ["soak", minutes]:
            if not minutes.isdecimal() or int(minutes) < 3:
                sys.exit(f"{minutes}: a number of minutes from 3 up is wanted")
            return lambda report: Soak(int(minutes)).run(report)
        case ["scale", store]:
            return choose(["scale", store, "50000"])
        case ["scale", "quorate" | "etcd" as store, objects]:
            if not objects.isdecimal() or int(objects) < GROUP:
                sys.exit(f"{objects}: a number of objects from {GROUP} up is wanted")
            return lambda report: Scale(Quorate() if store == "quorate" else Etcd(), int(objects)).run(report)
        case ["kubeadm"]:
            return run_phases
        case ["move"]:
            return move_and_return
    sys.exit("too many arguments; see --help")


def main():
    test, report = choose(sys.argv[1:]), Report()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(130))
    work = tempfile.mkdtemp(prefix="quorate-kubernetes.")
    os.chdir(work)
    os.mkdir("data")
    print(f"The logs are in {work}")
    try:
        certificates.create()
        test(report)
    finally:
        Process.kill_all()
        shutil.rmtree("data")
    if report.failed:
        sys.exit(f"FAILED: {', '.join(report.failed)}")
    shutil.rmtree(work)
    print("passed")


if __name__ == "__main__":
    main()
