"""Calls the command line for the tests in rules.py: `driver_command.py PROGRAM`. driver.py describes the protocol."""

import json
import re
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

PROGRAM = sys.argv[1]
ERRORS = {6: "Unavailable", 7: "Unknown", 8: "Unauthorized"}
objects, watches, printing = {}, [], threading.Lock()


class Failed(Exception):
    def __init__(self, status, message):
        code, key = re.search(r"\((\w+)\)$", message, re.MULTILINE), re.search(r"--idempotency-key (\w+)", message)
        self.result = {"error": ERRORS.get(status, "Refused"), "message": message, "code": code and code[1], "idempotency_key": key and key[1]}


def flags(options):
    return [word for name, value in options.items() if value for word in (f"--{name.replace('_', '-')}", value)]


class Client:
    """The commands of one client share a session file."""

    def __init__(self, endpoints, timeout, session="", **options):
        self.file = Path(tempfile.mkdtemp(dir="."), "session")
        self.file.write_text(session)
        urls = endpoints if isinstance(endpoints, str) else ",".join(endpoints)
        self.command = [PROGRAM, *flags({"endpoint": urls, "timeout": f"{int(timeout * 1000)}ms", "session": self.file, **options})]

    def run(self, *words, output="json", text=""):
        done = subprocess.run([*self.command, "-o", output, *words], input=text, capture_output=True, text=True, check=False)
        if done.returncode:
            raise Failed(done.returncode, done.stderr)
        return done.stdout

    def session(self):
        return self.file.read_text().strip() or None

    def get(self, key):
        try:
            return {"tag": json.loads(self.run("kv", "get", key))["mod_index"]}
        except Failed as failed:
            if failed.result["code"] != "key_not_found":
                raise
            return None

    def put(self, key, value, if_absent=False, **options):
        return json.loads(self.run("kv", "put", key, value, *flags({"if_none_match": if_absent and "*", **options})))["mod_index"]

    def delete(self, key):
        self.run("kv", "delete", key)

    def transfer(self, id, debit, credit, amount):
        posted = self.run("transfer", "send", *flags({"id": id, "debit": debit, "credit": credit, "amount": amount}))
        return {"created": json.loads(posted)["result"] == "created"}

    def transfer_each(self, rows):
        self.run("transfer", "batch", "-", "--batch", "1", output="jsonl", text="".join(json.dumps(row) + "\n" for row in rows))

    def trial_balance(self, ledger):
        return json.loads(self.run("trial-balance", ledger))

    def watch(self, prefix):
        return Watch([*self.command, "-o", "jsonl", "kv", "watch", prefix])


class Watch:
    def __init__(self, command):
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        watches.append(self)

    def next(self):
        if not (line := self.process.stdout.readline()):
            raise Failed(self.process.wait(), self.process.stderr.read())
        event = json.loads(line)
        return {"id": event["id"], "key": event["data"]["key"]}

    def stop(self):
        self.process.kill()


def answer(number, handle, method, args, options):
    try:
        value = Client(*args, **options) if method == "connect" else getattr(objects[handle], method)(*args, **options)
        if isinstance(value, Client | Watch):
            objects[number], value = value, {"object": number}
        result = {"value": value}
    except Failed as failed:
        result = failed.result
    except Exception as error:
        result = {"error": type(error).__name__, "message": str(error)}
    with printing:
        print(json.dumps([number, result]), flush=True)


for call in sys.stdin:
    threading.Thread(target=answer, args=json.loads(call), daemon=True).start()
for watch in watches:
    watch.stop()
