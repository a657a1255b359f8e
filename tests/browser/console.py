"""Opens every page of the console in headless Chromium, operates it against a running cluster of `quorate dev`, and checks what it
shows. tests/browser/browser.sh starts the cluster and this program.

usage: console.py CHROMIUM URL FOLDER    (URL of node 1; screenshots are written to the folder)
"""

import base64
import contextlib
import datetime
import gzip
import http.server
import itertools
import json
import os
import pathlib
import re
import signal
import sys
import threading
import urllib.error
import urllib.parse
import urllib.request

from playwright.sync_api import expect, sync_playwright

CHROMIUM, URL, FOLDER = sys.argv[1:4]
ROOT = pathlib.Path(__file__).parents[2]
# A text that would run as a script if a page did not escape it.
SCRIPT = '<script>document.title = "broken"</script><img src=x onerror="document.title = \'broken\'">'
COMPRESSED_MAX = 150_000
# The count of stale reads if there are none.
NONE = re.compile("^0 of")
PAGES = ["overview", "playground", "ledger", "keys", "laboratory", "conflicts"]


def ask(method, path, body=None, url=URL):
    """Sends a request to a node and returns the JSON of the answer."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url + path, data, {"Content-Type": "application/json"}, method=method)
    with urllib.request.urlopen(request, timeout=10) as answer:
        return json.loads(answer.read() or "null")


def put(key, value):
    """Writes a key. Slashes in its path are encoded, so that no program shortens the path."""
    path = f"{URL}/v1/kv/{urllib.parse.quote(key, safe='')}"
    urllib.request.urlopen(urllib.request.Request(path, value.encode(), method="PUT"), timeout=10).close()


def value_of(key):
    with urllib.request.urlopen(f"{URL}/v1/kv/{urllib.parse.quote(key, safe='')}", timeout=10) as answer:
        return answer.read().decode()


def leader():
    """Returns the id and the process of the leader."""
    known = ask("GET", "/v1/cluster")["leader"]["id"]
    return known, next(node["process"] for node in ask("GET", "/v1/faults")["nodes"] if node["id"] == known)


def url_of(node):
    return next(member["client_url"] for member in ask("GET", "/v1/cluster")["members"] if member["id"] == node)


class Tab:
    """A browser tab that records everything that must not happen."""

    def __init__(self, browser, **options):
        self.faults = []
        context = browser.new_context(**options)
        self.page = context.new_page()
        self.page.set_default_timeout(20_000)
        self.page.on("pageerror", lambda error: self.faults.append(f"exception: {error}"))
        self.page.on("console", self.hear)
        self.page.on("dialog", lambda dialog: (self.faults.append("a dialog opened"), dialog.dismiss()))
        self.page.on("request", self.see)

    def hear(self, message):
        # The browser reports every refused or failed request, even if the page handles it. Nodes refuse requests in these tests.
        if message.type in ("error", "warning") and "Failed to load resource" not in message.text:
            self.faults.append(f"console: {message.text}")

    def see(self, request):
        if not request.url.startswith(("http://127.0.0.1:", "data:")):
            self.faults.append(f"a request to another site: {request.url}")

    def open(self, page, url=URL):
        self.page.goto(f"{url}/console#{page}")
        expect(self.page.locator("h1")).to_be_visible()

    def shoot(self, name):
        self.page.screenshot(path=f"{FOLDER}/{name}.png")

    def end(self):
        assert self.page.title() != "broken", "a text was run as a script"
        assert not self.faults, "\n".join(self.faults)
        self.page.context.close()


def wait_until(page, condition):
    """Polls until the condition holds. Playwright's own function needs `eval`, which the pages forbid."""
    for _ in range(200):
        if condition():
            return
        page.wait_for_timeout(100)
    raise AssertionError("the condition did not come true in 20 s")


@contextlib.contextmanager
def proxy(path, login):
    """Serves node 1 below `path` to clients that send the name and the password in `login`. Yields the URL."""
    expected = "Basic " + base64.b64encode(login.encode()).decode()

    class Handler(http.server.BaseHTTPRequestHandler):
        def forward(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if self.headers.get("Authorization") != expected:
                return self.answer(401, {"WWW-Authenticate": 'Basic realm="proxy"'}, b"<h1>401</h1>")
            if not self.path.startswith(path + "/"):
                return self.answer(404, {}, b"<h1>404</h1>")
            headers = {name: value for name, value in self.headers.items() if name.lower() not in ("host", "connection")}
            request = urllib.request.Request(URL + self.path.removeprefix(path), body or None, headers, method=self.command)
            try:
                with urllib.request.urlopen(request, timeout=10) as answer:
                    self.answer(answer.status, answer.headers, answer.read())
            except urllib.error.HTTPError as error:
                self.answer(error.code, error.headers, error.read())

        do_GET = do_POST = do_PUT = do_DELETE = forward

        def answer(self, status, headers, body):
            self.send_response(status)
            for name, value in headers.items():
                if name.lower() not in ("connection", "content-length", "date", "transfer-encoding"):
                    self.send_header(name, value)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}{path}"
        server.shutdown()


def test_size(_):
    files = [path for path in (ROOT / "src/http/console/static").rglob("*") if path.is_file()]
    size = sum(len(gzip.compress(path.read_bytes())) for path in files)
    assert size <= COMPRESSED_MAX, f"the console has {size} compressed bytes, more than {COMPRESSED_MAX}"


def fill_in(page, form, fields):
    """Opens a form if it is closed, and sends it with these fields."""
    part = page.locator("details", has=page.locator(form))
    expect(part).to_be_visible()
    if not page.locator(form).is_visible():
        part.locator("summary").click()
    for field, value in fields.items():
        page.locator(f"{form} [name={field}]").fill(value)
    page.locator(f"{form} button").click()


def test_ledger(browser):
    """Forms create a ledger, accounts and a transfer, and the books are shown."""
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger")

    def fill(form, fields):
        fill_in(page, form, fields)

    fill("#new-ledger", {"id": "shop", "asset": "EUR"})
    expect(page.locator("#ledger")).to_have_value("shop")
    for account in ["bank", "till"]:
        fill("#new-account", {"id": account})
        expect(page.locator("#accounts")).to_contain_text(account)
    payment = {"debit_account": "bank", "credit_account": "till", "amount": "12.50", "note": SCRIPT}
    fill("#new-transfer", {**payment, "amount": "1.005"})
    expect(page.locator("#new-transfer [role=alert]")).to_contain_text("at most 2 decimals")
    fill("#new-transfer", payment)
    expect(page.locator("#trial-balance")).to_contain_text("12.50 EUR. The ledger balances")
    expect(page.locator(".news")).to_contain_text("12.50 EUR moved from bank to till.")
    expect(page.locator("#accounts tr.chosen")).to_have_count(2)

    # The answer to a transfer is lost, and another node then refuses the second attempt. The third one must not move the money again.
    answers = iter(["lost", "refused"])

    def interfere(route):
        match next(answers, None):
            case "lost":
                route.fetch()
                route.abort()
            case "refused":
                route.fulfill(status=503, json={"code": "no_leader", "outcome": "not_applied", "detail": "no leader is known"})
            case _:
                route.continue_()

    page.route("**/v1/transfers", interfere)
    fill("#new-transfer", {**payment, "amount": "90071992547409.93"})
    alert = page.locator("#new-transfer [role=alert]")
    expect(alert).to_contain_text("outcome unknown")
    page.locator("#new-transfer button").click()
    expect(alert).to_contain_text("no_leader")
    page.locator("#new-transfer button").click()
    expect(page.locator("#trial-balance")).to_contain_text("90,071,992,547,422.43 EUR")
    tab.shoot("ledger")
    page.get_by_role("link", name="till").click()
    expect(page.locator("#transfers")).to_contain_text(SCRIPT)
    expect(page.locator("#transfers .quiet + td a")).to_have_count(2)
    tab.end()


def open_wallet(name):
    """Creates a ledger in USD with a bank, a shop, and a wallet that contains 1,500.00. The ids begin with `name`."""
    ask("POST", "/v1/ledgers", {"id": name, "asset": "USD", "scale": 2})
    for account in ["bank", "shop", "wallet"]:
        ask("POST", "/v1/accounts", {"id": f"{name}:{account}", "ledger": name})
    deposit = {"id": f"{name}:deposit", "debit_account": f"{name}:bank", "credit_account": f"{name}:wallet", "amount": "150000"}
    ask("POST", "/v1/transfers", deposit)


def test_statement(browser):
    """The transfers of an account have a running balance. The address leads others to the same period, and a file contains it."""
    open_wallet("books")
    order = {"debit_account": "books:wallet", "credit_account": "books:shop", "amount": "2550"}
    ask("POST", "/v1/transactions", {"id": "books:1", "metadata": {"order": "17"}, "postings": [order, {**order, "amount": "100"}]})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=books")
    page.get_by_role("link", name="books:wallet").click()
    balances = page.locator("#transfers td:last-child")
    expect(balances).to_have_text(["1,473.50", "1,473.50", "1,474.50", "1,500.00", "0.00"])
    expect(page.locator("#transfers td:nth-child(4)")).to_have_text(["", "-1.00", "-25.50", "+1,500.00", ""])
    with page.expect_download() as download:
        page.get_by_role("button", name="Save as CSV").click()
    lines = download.value.path().read_text().splitlines()
    assert len(lines) == 6 and lines[0].startswith("type,time") and ",1473.50,USD," in lines[-1], lines
    tab.shoot("statement")

    today = datetime.datetime.now(datetime.timezone.utc).date()
    page.get_by_label("From (UTC)").fill(str(today + datetime.timedelta(days=1)))
    expect(balances).to_have_text(["1,473.50", "1,473.50"])
    other = Tab(browser)
    other.page.goto(page.url)
    expect(other.page.locator("#transfers td:last-child")).to_have_text(["1,473.50", "1,473.50"])
    other.end()
    page.get_by_label("From (UTC)").fill("")
    page.get_by_label("Until the end of").fill(str(today))
    expect(page.locator("#funds")).to_contain_text("balance in USD at the end of")
    expect(balances).to_have_count(5)

    # The postings of the transaction are one card, although they are rows of their own in the statement.
    page.get_by_role("link", name="books:1/2").click()
    expect(page.locator("h1")).to_have_text("books:1")
    expect(page.locator("#postings li")).to_have_count(2)
    expect(page.locator("main")).to_contain_text("order: 17")
    tab.shoot("transaction")
    tab.end()


def test_holds(browser):
    """Money is held, captured in parts, refunded and released. Accounts are suggested while the user types."""
    open_wallet("holds")
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=holds")
    page.get_by_text("New transfer").click()
    page.locator("#new-transfer [name=credit_account]").fill("holds:s")
    expect(page.locator("#credit_account option")).to_have_text(["0.00"])
    page.get_by_label("Only hold the money").check()
    payment = {"debit_account": "holds:wallet", "credit_account": "holds:shop", "amount": "1,000.00"}
    fill_in(page, "#new-transfer", payment)
    expect(page.locator(".news")).to_contain_text("1,000.00 USD is held on holds:wallet for holds:shop.")
    expect(page.locator("#accounts tr", has_text="holds:wallet").locator("td").nth(1)).to_have_text("500.00")

    page.get_by_role("link", name="holds:wallet").click()
    page.get_by_role("link", name="Open holds").click()
    hold = page.locator("#postings li")
    hold.get_by_label("Amount").fill("600")
    hold.get_by_label("Keep the rest held").check()
    hold.get_by_role("button", name="Capture").click()
    expect(hold).to_contain_text("400.00 USD left")
    expect(page.locator("#funds")).to_have_text(re.compile("^900.00.*500.00available.*400.00held"))
    tab.shoot("holds")
    page.locator(".news a").click()
    expect(page.locator("#postings")).to_contain_text("capture of")
    page.get_by_text("Refund").first.click()
    page.get_by_label("Amount").fill("600.01")
    page.get_by_role("button", name="Refund").click()
    expect(page.get_by_role("alert")).to_contain_text("exceeds_remaining")
    page.get_by_label("Amount").fill("150")
    page.get_by_role("button", name="Refund").click()
    expect(page.locator(".news")).to_contain_text("150.00 USD moved from holds:shop to holds:wallet.")

    page.get_by_role("link", name="holds:wallet").click()
    page.get_by_role("link", name="Open holds").click()
    payment = {"credit_account": "holds:shop", "amount": "10"}
    fill_in(page, "#new-transfer", payment)
    expect(page.locator(".news")).to_contain_text("10.00 USD moved from holds:wallet to holds:shop.")
    expect(page.locator("#new-transfer [name=debit_account]")).to_have_value("holds:wallet")
    page.get_by_role("button", name="Void").click()
    expect(page.locator("main")).to_contain_text("No money is held.")
    expect(page.locator("#funds")).to_have_text(re.compile("^1,040.00.*1,040.00available"))
    tab.end()


def test_metadata(browser):
    """Transfers are found by their metadata, which can be changed there."""
    open_wallet("find")
    order = {"debit_account": "find:wallet", "credit_account": "find:shop", "amount": "100"}
    for name, metadata in {"a": {"order": "77"}, "b": {"order": "77", "sent by": "x", "via": "the web"}, "c": {"order": "7"}}.items():
        ask("POST", "/v1/transfers", {**order, "id": f"find:{name}", "metadata": metadata})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=find")

    def find(text):
        page.get_by_label("Find transfers").fill(text)
        page.get_by_role("button", name="Show").click()

    found = page.locator("#postings li")
    find("order=77")
    expect(found).to_have_count(2)
    expect(found.first).to_contain_text("find:b")
    find("order = 77, via=the web")
    expect(found).to_have_count(1)
    other = Tab(browser)
    other.page.goto(page.url)
    expect(other.page.locator("#postings li")).to_have_text([re.compile("find:b")])
    other.end()
    tomorrow = datetime.datetime.now(datetime.timezone.utc).date() + datetime.timedelta(days=1)
    page.get_by_label("From (UTC)").fill(str(tomorrow))
    expect(page.locator("main")).to_contain_text("No posted transfer has order = 77, via=the web.")
    for text in ["order=77 order=7", "via=" + "x" * 65, "via="]:
        find(text)
        expect(page.get_by_role("alert")).to_contain_text("up to 64 bytes" if "x" in text else "pairs such as order=77")
        expect(page.locator("main")).not_to_contain_text("No posted transfer")

    def upgraded(route):
        answer = route.fetch()
        route.fulfill(response=answer, json={**answer.json(), "complete_from": "2026-02-01T10:00:00Z"})

    page.route("**/v1/transfers?*", upgraded)
    find("via=the web")
    expect(page.locator("main")).to_contain_text("Transfers from before 2026-02-01 10:00:00 UTC can be missing.")
    tab.shoot("metadata")

    # Another client changes a pair while the form is open. The form must not set the old value again.
    page.get_by_text("Edit metadata").click()
    ask("PATCH", "/v1/transfers/find:b", {"metadata": {"order": "78"}})
    page.get_by_label("New name").fill("x" * 65)
    page.get_by_label("Its value").fill("A1")
    page.get_by_role("button", name="Save").click()
    expect(found.get_by_role("alert")).to_contain_text("64 bytes")
    page.get_by_label("New name").fill("invoice")
    page.get_by_label("sent by").fill("")
    page.get_by_role("button", name="Save").click()
    expect(found.locator(".pair")).to_have_text(["invoice: A1", "order: 78", "via: the web"])
    tab.end()


def test_metadata_of_postings(browser):
    """The form of a posting changes only this posting, and the form of the transaction changes all."""
    open_wallet("parts")
    order = {"debit_account": "parts:wallet", "credit_account": "parts:shop", "amount": "100"}
    ask("POST", "/v1/transactions", {"id": "parts:1", "metadata": {"order": "7"}, "postings": [order, order]})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=parts&transfer=parts:1")
    for form, value, second in [(page.locator("#postings li").first, "8", "7"), (page.locator("#all-postings"), "9", "9")]:
        form.locator("summary", has_text="metadata").click()
        form.get_by_label("order").fill(value)
        form.get_by_role("button", name="Save").click()
        expect(page.locator("#postings .pair")).to_have_text([f"order: {value}", f"order: {second}"])
    tab.end()


def test_leader_without_majority(browser):
    """A leader that reaches nobody is not said to lead the others, and no labels of the picture overlap."""
    report = ask("GET", "/v1/cluster/replication")
    others = [member for member in report["members"] if member["id"] != report["leader"]]
    for member in others:
        member["state"] = "unreachable"
    tab = Tab(browser, viewport={"width": 375, "height": 700})
    page = tab.page
    page.route("**/v1/cluster/replication*", lambda route: route.fulfill(response=route.fetch(), json=report))
    tab.open("overview", url_of(others[0]["id"]))
    tile = page.locator("#spare").locator("..")
    expect(tile).to_contain_text("reaches no majority")
    # The page then knows from the leader itself that it leads.
    expect(page.locator("main")).not_to_contain_text("are unknown")
    assert "leads the others" not in tile.inner_text(), tile.inner_text()
    boxes = page.locator(".topology text").evaluate_all("all => all.map((text) => text.getBoundingClientRect().toJSON())")
    for a, b in itertools.combinations([box for box in boxes if box["width"]], 2):
        assert a["right"] <= b["left"] or b["right"] <= a["left"] or a["bottom"] <= b["top"] or b["bottom"] <= a["top"], (a, b)
    page.unroute_all(behavior="ignoreErrors")
    tab.end()


def test_closed_account(browser):
    """An account is closed and opened again, and shows its metadata."""
    open_wallet("closed")
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=closed&account=closed:wallet")
    page.get_by_text("Edit metadata").click()
    page.get_by_label("New name").fill("customer")
    page.get_by_label("Its value").fill(SCRIPT)
    page.get_by_role("button", name="Save", exact=True).click()
    expect(page.locator("main .pair")).to_have_text([f"customer: {SCRIPT}"])
    page.get_by_role("button", name="Close account").click()
    expect(page.locator("h1")).to_have_text("closed:wallet closed")
    page.get_by_text("New transfer").click()
    expect(page.locator("main")).to_contain_text("This account is closed. Reopen it to move money.")
    tab.shoot("closed")
    page.get_by_role("link", name="All accounts").click()
    expect(page.locator("#accounts .badge")).to_have_text(["closed"])
    payment = {"credit_account": "closed:shop", "debit_account": "closed:wallet", "amount": "1"}
    fill_in(page, "#new-transfer", payment)
    expect(page.locator("#debit_account option")).to_have_text(["closed"])
    expect(page.get_by_role("alert")).to_contain_text("account_closed")
    page.get_by_role("link", name="closed:wallet").click()
    page.get_by_role("button", name="Reopen account").click()
    expect(page.locator("h1")).to_have_text("closed:wallet")
    fill_in(page, "#new-transfer", {"credit_account": "closed:shop", "amount": "1"})
    expect(page.locator(".news")).to_contain_text("1.00 USD moved from closed:wallet to closed:shop.")
    tab.end()


def test_pages_of_a_list(browser):
    """A later page that arrives after the filter has changed does not join the rows of the new filter."""
    for number in range(60):
        put(f"list/{number:02}", "1")
    put("other", "1")
    tab = Tab(browser)
    page = tab.page
    tab.open("keys")
    page.get_by_label("Keys that begin with").fill("list/")
    rows = page.locator("#keys tbody tr")
    expect(rows).to_have_count(50)
    late = []
    page.route("**/v1/kv?*cursor=*", late.append)
    page.get_by_role("button", name="More").click()
    wait_until(page, lambda: late)
    page.get_by_label("Keys that begin with").fill("other")
    expect(rows).to_have_count(1)
    with page.expect_response("**/v1/kv?*cursor=*") as answer:
        late.pop().continue_()
    answer.value.finished()
    page.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
    expect(rows).to_have_count(1)
    page.unroute("**/v1/kv?*cursor=*")
    page.get_by_label("Keys that begin with").fill("list/")
    expect(rows).to_have_count(50)
    page.get_by_role("button", name="More").click()
    expect(rows).to_have_count(60)
    tab.end()


def test_keys(browser):
    """A key is created, changed and deleted. A change that somebody else made in the meantime is not overwritten."""
    tab = Tab(browser)
    page = tab.page
    tab.open("keys")
    page.get_by_text("New key").click()
    page.locator("#new-key [name=key]").fill(f"a/{SCRIPT}")
    page.locator("#new-key [name=value]").fill(SCRIPT)
    page.locator("#new-key button").click()
    expect(page.locator("#keys")).to_contain_text(f"a/{SCRIPT}")
    expect(page.locator("#editor h2")).to_have_text(f"a/{SCRIPT}")
    value = page.locator("#editor textarea")
    expect(value).to_have_value(SCRIPT)
    value.fill("one\ntwo")
    page.get_by_role("button", name="Save").click()
    expect(page.locator("#editor")).to_contain_text("Version 2, 7 bytes")
    put(f"a/{SCRIPT}", "other")
    value.fill("three")
    page.get_by_role("button", name="Save").click()
    expect(page.locator("#editor [role=alert]")).to_contain_text("precondition_failed")
    page.get_by_role("button", name="Refresh").click()
    expect(page.locator("#keys")).to_contain_text("other")
    expect(value).to_have_value("other")
    value.fill("three")
    page.get_by_role("button", name="Save").click()
    expect(page.locator("#editor")).to_contain_text("Version 4, 5 bytes")
    tab.shoot("keys")
    tab.end()


def test_live_keys(browser):
    """The page follows other clients, shows the history of a key, and keeps its time to live."""
    tab = Tab(browser)
    page = tab.page
    tab.open("keys")
    page.get_by_label("Keys that begin with").fill("live/")
    page.get_by_text("New key").click()
    for name, text in {"key": "live/a", "ttl": "1h", "value": "first"}.items():
        page.locator(f"#new-key [name={name}]").fill(text)
    page.locator("#new-key button").click()
    expect(page.locator("#editor")).to_contain_text("left of a time to live of 3600s")
    expect(page.locator("#keys")).to_contain_text("first")
    page.locator("#editor textarea").fill("second")
    put("live/b", "from outside")
    expect(page.locator("#changes")).to_contain_text("from outside")
    expect(page.locator("#keys")).to_contain_text("from outside")
    page.get_by_role("button", name="Save").click()
    expect(page.locator("#editor")).to_contain_text("Version 2, 6 bytes, ")
    page.get_by_role("button", name="Show history").click()
    expect(page.locator("#history .value-cell")).to_have_text(["second", "first"])
    tab.shoot("live-keys")
    tab.end()


def test_lines(browser):
    """A new value keeps its lines."""
    tab = Tab(browser)
    page = tab.page
    tab.open("keys")
    page.get_by_text("New key").click()
    page.locator("#new-key [name=key]").fill("certificate")
    page.locator("#new-key [name=value]").fill("BEGIN\n\nx y\nEND\n")
    page.locator("#new-key button").click()
    expect(page.locator("#editor textarea")).to_have_value("BEGIN\n\nx y\nEND\n")
    assert value_of("certificate") == "BEGIN\n\nx y\nEND\n"
    tab.end()


def test_proxy(browser):
    """The console works behind a proxy that requires a password and serves the node under a path."""
    login = {"username": "erika", "password": "secret"}
    with proxy("/quorate", "erika:secret") as url:
        tab = Tab(browser, http_credentials=login)
        page = tab.page
        tab.open("overview", url)
        expect(page.locator("#leader")).to_contain_text("Node")
        expect(page.locator("#source")).to_contain_text("live")
        page.get_by_role("link", name="API").click()
        expect(page.get_by_role("searchbox")).to_be_visible()
        page.get_by_role("link", name="Console").click()
        expect(page.locator("h1")).to_have_text("Overview")
        # Without the password, the page blames the proxy and does not ask for a token.
        page.route("**/v1/**", lambda route: route.fulfill(status=401, body="<h1>401</h1>"))
        expect(page.locator("#source")).to_contain_text("a proxy between this browser and the node answered HTTP 401")
        tab.end()


def test_exact_keys(browser):
    """The editor changes the key that it names, and nothing else in the value than the user."""
    put("dots/b", "untouched")
    put("dots/a/../b", "one\r\ntwo")
    tab = Tab(browser)
    page = tab.page
    tab.open("keys")
    page.get_by_role("button", name="dots/a/../b").click()
    value = page.locator("#editor textarea")
    expect(value).to_have_value("one\ntwo")
    value.fill("one\nthree")
    page.get_by_role("button", name="Save").click()
    expect(page.locator("#editor")).to_contain_text("Version 2, 10 bytes")
    assert (value_of("dots/a/../b"), value_of("dots/b")) == ("one\r\nthree", "untouched")
    tab.end()


def test_playground(browser):
    """Reads at level follower from a slow replica are stale, unless they belong to a session. Other reads are never stale."""
    tab = Tab(browser)
    page = tab.page
    tab.open("laboratory")
    page.locator("li", has_text="Stale reads").get_by_role("button").click()
    expect(page.locator("#banner")).to_contain_text("delayed by")
    stale = page.locator("#level-follower .stale-count")
    expect(page.locator("#level-follower")).to_have_class("level stale")
    expect(stale).not_to_have_text(NONE)
    tab.shoot("playground")
    page.locator("#session").check()
    expect(page.locator("#level-follower .command")).to_contain_text("Quorate-Session")
    # Reads that began before the session have ended once several later ones have been answered.
    newest = page.locator("#level-follower .strip i:nth-last-child(-n + 8)")
    wait_until(page, lambda: newest.evaluate_all("marks => marks.length === 8 && marks.every(mark => mark.className === 'fresh')"))
    for level in ["leader", "lease"]:
        expect(page.locator(f"#level-{level} .stale-count")).to_have_text(NONE)
    page.locator("#banner button").click()
    expect(page.locator("#banner")).to_have_count(0)
    tab.end()


def test_two_writers(browser):
    """Two tabs increment the same counter. Reads at level leader are current all the same."""
    tabs = [Tab(browser), Tab(browser)]
    for tab in tabs:
        tab.open("playground")
        tab.page.get_by_label("Writes per second").select_option("50")
        tab.page.locator("#run").click()
    for tab in tabs:
        marks = tab.page.locator("#level-leader .strip i")
        wait_until(tab.page, lambda: marks.count() == 40)
        expect(tab.page.locator("#level-leader .stale-count")).to_have_text(NONE)
    for tab in tabs:
        tab.end()


def test_split_brain(browser):
    """An isolated leader acknowledges nothing. It still serves its old data, which the page marks as stale."""
    tab = Tab(browser)
    page = tab.page
    tab.open("laboratory")
    page.locator("li", has_text="Split brain").get_by_role("button").click()
    expect(page.locator("#writer")).to_contain_text("The last write failed", timeout=20_000)
    page.locator("#writer-node").select_option("0")
    expect(page.locator("#writer")).to_contain_text("Last acknowledged write", timeout=20_000)
    for level in ["leader", "lease"]:
        expect(page.locator(f"#level-{level} .value")).to_have_text("no answer")
    expect(page.locator("#level-follower")).to_have_class("level stale")
    tab.shoot("split-brain")
    # The clients go on on every page. The isolated node does not claim that the whole cluster has stopped.
    isolated = page.locator("#reader").input_value()
    page.get_by_role("link", name="Overview").click()
    page.locator("#node").select_option(isolated)
    expect(page.locator("#spare").locator("..")).to_contain_text("leads the others")
    expect(page.locator("#running")).to_contain_text("Last acknowledged write")
    page.locator("#running button").click()
    expect(page.locator("#running")).to_have_count(0)
    page.get_by_role("link", name="Playground").click()
    # A read is still compared with the writes of the earlier run.
    page.locator("#writer-node").select_option(isolated)
    page.locator("#run").click()
    expect(page.locator("#level-follower")).to_have_class("level stale")
    page.locator("#banner button").click()
    expect(page.locator("#level-leader .value")).not_to_have_text("no answer", timeout=20_000)
    tab.end()


def test_cut_follower(browser):
    """A node that cannot reach the leader serves the page. The page asks the leader itself."""
    known = leader()[0]
    cut = next(node["id"] for node in ask("GET", "/v1/faults")["nodes"] if node["id"] != known)
    tab = Tab(browser)
    page = tab.page
    ask("PUT", "/v1/faults", {"links": [{"nodes": sorted([known, cut]), "cut": True}]})
    tab.open("overview", url_of(cut))
    expect(page.locator("#alarms")).to_contain_text(f"Node {cut} reaches no leader")
    expect(page.locator("#leader")).to_have_text(f"Node {known}")
    expect(page.locator("#members tbody tr").nth(known - 1)).to_contain_text("leader")
    ask("DELETE", "/v1/faults")
    expect(page.locator("#alarms")).to_have_text("No alarms.")
    tab.end()


def test_failover(browser):
    """The leader is killed. The page keeps its last data and marks it as old, and another node shows the new leader."""
    tab = Tab(browser)
    page = tab.page
    old, process = leader()
    tab.open("overview", url_of(old))
    expect(page.locator("#leader")).to_have_text(f"Node {old}")
    expect(page.locator("#alarms")).to_have_text("No alarms.")
    # A stopped process stays away until the test lets it return.
    other = next(member["client_url"] for member in ask("GET", "/v1/cluster")["members"] if member["id"] != old)
    ask("PUT", "/v1/faults", {"stopped": [old]}, other)
    expect(page.locator("main")).to_have_class("old")
    expect(page.locator("#source")).to_contain_text(f"Node {old} does not answer")
    expect(page.locator("#leader")).to_have_text(f"Node {old}")
    tab.shoot("old")
    page.locator("#source button").first.click()
    expect(page.locator("main")).not_to_have_class("old")
    expect(page.locator("#leader")).not_to_have_text(f"Node {old}")
    expect(page.locator("#leader")).to_contain_text("Node")
    expect(page.locator("#spare")).to_have_text("0")
    expect(page.locator("#alarms")).to_contain_text(f"Node {old} does not answer")
    expect(page.locator("#events")).to_contain_text("leads since term")
    # The data of one node is never shown under the name of another.
    shown = int(page.locator("#node").input_value())
    page.locator("#node").select_option(str(old))
    expect(page.locator("#source")).to_contain_text(f"Node {old} does not answer. The data of node {shown} is")
    page.locator("#node").select_option(str(shown))
    expect(page.locator("#source")).to_contain_text("live")
    ask("DELETE", "/v1/faults", url=other)
    expect(page.locator("#spare")).to_have_text("1")
    expect(page.locator("#alarms")).to_have_text("No alarms.")
    tab.shoot("overview")
    tab.end()


def test_conflicts(browser):
    """Quorate neither loses nor creates money, and the simulation of several masters does."""
    tab = Tab(browser)
    page = tab.page
    tab.open("conflicts")
    page.locator("#spend").click()
    expect(page.locator("#quorate .verdict")).to_have_text("Nothing was lost or created.")
    expect(page.locator("#quorate .value")).to_have_text("100.00")
    expect(page.locator("#payments tbody tr")).to_have_count(24)
    tab.shoot("conflicts")
    play = """async (setup) => {
      const { simulate } = await import('/console/masters.js');
      return simulate({ nodes: [1, 2], start: 100, ...setup });
    }"""
    payment = {"to": "shop", "amount": 100}
    both = [{**payment, "node": 1, "at": 0}, {**payment, "node": 2, "at": 5}]
    # Both masters spend the same money, and the second credit of the shop replaces the first.
    assert page.evaluate(play, {"payments": both, "delay": 10}) == {"accepted": [True, True], "balances": {"wallet": 0, "shop": 100}}
    other = [both[0], {**both[1], "to": "kiosk"}]
    balances = page.evaluate(play, {"payments": other, "delay": 10})["balances"]
    assert balances == {"wallet": 0, "shop": 100, "kiosk": 100}, balances
    assert page.evaluate(play, {"payments": both, "delay": 4})["accepted"] == [True, False]
    tab.end()


def test_laboratory(browser):
    """The controls of connections and nodes do what they say."""
    tab = Tab(browser)
    page = tab.page
    tab.open("laboratory")
    row = page.locator("#links tbody tr").first
    row.locator("select").select_option("100")
    expect(page.locator("#banner")).to_contain_text("1–2 delayed by 100 ms")
    row.locator("input").check()
    expect(page.locator("#banner")).to_contain_text("1–2 cut")
    assert ask("GET", "/v1/faults")["links"][0]["cut"]
    row.get_by_role("button").click()
    other = next(node["id"] for node in ask("GET", "/v1/faults")["nodes"] if node["id"] != leader()[0])
    row = page.locator("#nodes tbody tr").nth(other - 1)
    row.get_by_role("button", name="Pause").click()
    expect(row).to_contain_text("paused")
    row.get_by_role("button", name="Continue").click()
    expect(row).to_contain_text("running")
    tab.shoot("laboratory")
    page.locator("#banner button").click()
    expect(page.locator("#banner")).to_have_count(0)
    # Other programs can cause faults, too.
    ask("PUT", "/v1/faults", {"links": [{"nodes": [1, 2], "delay_ms": 10}]})
    expect(page.locator("#banner")).to_contain_text("1–2 delayed by 10 ms")
    ask("DELETE", "/v1/faults")
    expect(page.locator("#banner")).to_have_count(0)
    tab.end()


def test_token(browser):
    """A cluster that requires tokens: the page asks for one, and claims nothing that the scopes of the token hide."""
    tab = Tab(browser)
    page = tab.page
    secret = "quorate_5ec2e7"

    def guard(route):
        path = urllib.parse.urlsplit(route.request.url).path
        if route.request.headers.get("authorization") != f"Bearer {secret}":
            route.fulfill(status=401, json={"code": "unauthenticated", "outcome": "not_applied", "detail": "the token is unknown"})
        elif path in ("/metrics", "/v1/cluster/replication"):
            route.fulfill(status=403, json={"code": "forbidden", "outcome": "not_applied", "detail": "the token lacks a scope"})
        else:
            route.continue_()

    page.route("**/v1/**", guard)
    page.route("**/metrics", guard)
    tab.open("overview")
    for token, heading in [("wrong", "Token"), (f"{secret[:9]}\u200b{secret[9:]}", "Overview")]:
        page.get_by_label("Token").fill(token)
        page.get_by_role("button", name="Continue").click()
        expect(page.locator("h1")).to_have_text(heading)
        if heading == "Token":
            expect(page.get_by_role("alert")).to_contain_text("the token is unknown")
    expect(page.locator("#leader")).to_contain_text("Node")
    expect(page.locator("#spare")).to_have_text("–")
    expect(page.locator("#alarms")).to_have_text("The alarms of node 1, 2, 3 are unknown: the token lacks the scope metrics.")
    page.get_by_role("button", name="Use another token").click()
    expect(page.locator("h1")).to_have_text("Token")
    tab.end()


def test_api(browser):
    tab = Tab(browser)
    page = tab.page
    page.goto(f"{URL}/docs")
    page.get_by_role("searchbox").fill("post transfers batch")
    page.locator("summary", has_text="/v1/transfers/batch").click()
    expect(page.locator("#createTransfers, [id*=atch]").first).to_contain_text("debit_account")
    expect(page.locator("main")).not_to_contain_text("`")
    tab.shoot("api")
    tab.end()


def test_keyboard_and_phone(browser):
    """The keyboard reaches the pages, and a phone needs no horizontal scrolling, even if names are long."""
    # The page shows the first ledger in the order of the ids.
    ask("POST", "/v1/ledgers", {"id": "0" * 128, "asset": "EUR", "scale": 2})
    account = {"id": "0" * 128, "ledger": "0" * 128}
    ask("POST", "/v1/accounts", {**account, "metadata": {"0" * 64: "0" * 256}})
    ask("PATCH", f"/v1/accounts/{account['id']}", {"closed": True})
    put("0" * 1000, "0" * 1000)
    tab = Tab(browser, viewport={"width": 375, "height": 700}, color_scheme="dark")
    page = tab.page
    tab.open("overview")
    page.keyboard.press("Tab")
    page.keyboard.press("Tab")
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    expect(page.locator("h1")).to_have_text("Playground")
    for name in [*PAGES, f"ledger?account={account['id']}", f"ledger?ledger={account['ledger']}&find=0={'0' * 64}"]:
        tab.open(name)
        expect(page.locator("header [aria-current=page]")).to_have_attribute("href", f"#{name.split('?')[0]}")
        if "?account" in name:
            page.get_by_text("New transfer").click()
            page.get_by_text("Edit metadata").click()
        if "find" in name:
            expect(page.locator("main")).to_contain_text("No posted transfer")
        width = page.evaluate("document.documentElement.scrollWidth")
        assert width <= 375, f"{name} is {width} pixels wide"
    tab.shoot("phone")
    tab.open("keys")
    page.get_by_text("New key").click()
    expect(page.locator("#new-key textarea")).to_be_visible()
    tab.end()


def main():
    pathlib.Path(FOLDER).mkdir(parents=True, exist_ok=True)
    # Chromium does not start as root with its own protection.
    protected = hasattr(os, "geteuid") and os.geteuid() != 0
    quiet = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--no-first-run"]
    tests = [(name, test) for name, test in globals().items() if name.startswith("test_")]
    # The console asks for the alarms of the other nodes only every few seconds.
    expect.set_options(timeout=20_000)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=quiet, chromium_sandbox=protected)
        for name, test in tests:
            print(f"browser: {name.removeprefix('test_')}", flush=True)
            try:
                test(browser)
            except BaseException:
                for context in browser.contexts:
                    for page in context.pages:
                        page.screenshot(path=f"{FOLDER}/failed.png")
                raise
        browser.close()


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    main()
