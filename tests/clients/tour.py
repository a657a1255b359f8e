"""Common requests from Python's standard library.

Usage: tour.py PREFIX URL...

Every request goes to the next URL. PREFIX keeps the ids of this run apart from those of others.
"""

import csv
import io
import itertools
import json
import sys
import urllib.error
import urllib.request

prefix, *urls = sys.argv[1:]
nodes = itertools.cycle(urls)


def call(method, path, body=None, headers=None):
    """Sends one request and returns status, headers and body. An object becomes JSON."""
    headers = dict(headers or {})
    if isinstance(body, dict):
        body = json.dumps(body).encode()
        headers["Content-Type"] = "application/json"
    request = urllib.request.Request(next(nodes) + path, body, headers, method=method)
    try:
        with urllib.request.urlopen(request, timeout=30) as answer:
            return answer.status, answer.headers, answer.read()
    except urllib.error.HTTPError as refusal:
        return refusal.code, refusal.headers, refusal.read()


def expect(wanted, answer):
    status, headers, body = answer
    assert status == wanted, f"status {status} instead of {wanted}: {body!r}"
    is_json = (headers.get("Content-Type") or "").startswith(("application/json", "application/problem+json"))
    return (json.loads(body) if is_json else body), headers


ledger, bank, alice = f"{prefix}-usd", f"{prefix}-bank", f"{prefix}-alice"
expect(201, call("POST", "/v1/ledgers", {"id": ledger, "asset": "USD", "scale": 2}))
expect(201, call("POST", "/v1/accounts", {"id": bank, "ledger": ledger}))
limits = {"debits_must_not_exceed_credits": True}
expect(201, call("POST", "/v1/accounts", {"id": alice, "ledger": ledger, "limits": limits}))

transfer = {"id": f"{prefix}-1", "debit_account": bank, "credit_account": alice, "amount": "12.50"}
first, _ = expect(201, call("POST", "/v1/transfers", transfer))
again, _ = expect(200, call("POST", "/v1/transfers", transfer))
assert (first["result"], again["result"]) == ("created", "exists"), (first, again)
overdraft = {"id": f"{prefix}-2", "debit_account": alice, "credit_account": bank, "amount": "99.99"}
refusal, _ = expect(422, call("POST", "/v1/transfers", overdraft))
assert refusal["code"] == "exceeds_credits", refusal

for level in ("leader", "lease"):
    account, headers = expect(200, call("GET", f"/v1/accounts/{alice}?consistency={level}"))
    assert account["balance"]["credits_posted"] == "1250", account
    assert int(headers["Quorate-Index"]) >= int(first["index"]), headers
_, headers = expect(200, call("GET", "/v1/ledgers?consistency=follower"))
assert headers["Consistency-Effective"] == "follower", headers

table, _ = expect(200, call("GET", f"/v1/accounts/{alice}/transfers", headers={"Accept": "text/csv"}))
rows = list(csv.DictReader(io.StringIO(table.decode())))
assert [(row["id"], row["decimal_amount"]) for row in rows] == [(f"{prefix}-1", "12.50")], rows
totals, _ = expect(200, call("GET", f"/v1/ledgers/{ledger}/trial-balance"))
assert totals["balanced"] is True, totals

key = f"/v1/kv/{prefix}-greeting"
once = {"Idempotency-Key": f"{prefix}-k1"}
written, _ = expect(201, call("PUT", key, "grüß dich".encode(), once))
_, replayed = expect(201, call("PUT", key, "grüß dich".encode(), once))
assert replayed["Idempotency-Replayed"] == "true", replayed
value, read = expect(200, call("GET", key))
assert value.decode() == "grüß dich", value
expect(304, call("GET", key, headers={"If-None-Match": read["ETag"]}))
expect(412, call("PUT", key, b"x", {"If-None-Match": "*"}))
# Not from the ETag header: a proxy that compresses answers makes that weak.
tag = f'"{written["mod_index"]}"'
expect(200, call("PUT", key, b"changed", {"If-Match": tag}))
expect(412, call("PUT", key, b"lost", {"If-Match": tag}))
