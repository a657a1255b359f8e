"""Opens every page of the console in headless Chromium, operates it against a running cluster of `quorate dev`, and checks what it
shows. tests/browser/browser.sh starts the cluster and this program.

usage: console.py CHROMIUM URL FOLDER [TEST...]    (URL of node 1; screenshots are written to the folder)
"""

import contextlib
import gzip
import itertools
import os
import pathlib
import re
import signal
import sys
import tempfile
import urllib.parse

import changes
import firefox
import ledger
import outages
import payments
import proxies
import staff
from harness import CHROMIUM, FOLDER, SCRIPT, URL, Tab, ask, button, fill_in, leader, put, refuse, url_of, value_of, wait_until
from playwright.sync_api import expect, sync_playwright
from testbed import PATIENCE

ROOT = pathlib.Path(__file__).parents[2]
COMPRESSED_MAX = 150_000
# The count of stale reads if there are none.
NONE = re.compile("^0 of")


@contextlib.contextmanager
def proxy(login):
    """Runs the nginx of the manual for node 1, which has no TLS here. Clients must send the name and the password in `login`. Yields the URL."""
    with tempfile.TemporaryDirectory(prefix="quorate-browser.") as name:
        folder = pathlib.Path(name)
        (folder / "passwords").write_text("{username}:{{PLAIN}}{password}\n".format(**login))
        protected = f"location /quorate/ {{ auth_basic console; auth_basic_user_file {folder}/passwords;"
        replacements = {"https://quorate": "http://quorate", "location /quorate/ {": protected}
        with proxies.Proxy("nginx", folder / "nginx", [URL.removeprefix("http://")] * 3, folder / "nginx/ca.pem", replacements) as nginx:
            nginx.wait_until_ready()
            yield nginx.url + proxies.PATH


def test_size(_):
    files = [path for path in (ROOT / "src/http/console/static").rglob("*") if path.is_file()]
    size = sum(len(gzip.compress(path.read_bytes())) for path in files)
    assert size <= COMPRESSED_MAX, f"the console has {size} compressed bytes, more than {COMPRESSED_MAX}"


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


def test_judgement_of_the_leader(browser):
    """The page of a follower shows the leader's word for a member, and a problem that only the leader knows."""
    report = ask("GET", "/v1/cluster/replication")
    first, second = [member for member in report["members"] if member["id"] != report["leader"]]
    second["state"] = "too_slow"
    report["problems"] = [{"node": second["id"], "cause": "wrong_clock", "detail": "node 9 has a wrong clock", "stops_writes": False}]
    tab = Tab(browser)
    page = tab.page
    page.route("**/v1/cluster/replication*", lambda route: route.fulfill(response=route.fetch(), json=report))
    tab.open("overview", url_of(first["id"]))
    expect(page.locator("#members")).to_contain_text("too_slow")
    expect(page.locator("#alarms")).to_contain_text("Node 9 has a wrong clock.")
    page.unroute_all(behavior="ignoreErrors")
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
    """A key is created and changed."""
    tab = Tab(browser)
    page = tab.page
    tab.open("keys")
    button(page, "New key").click()
    page.locator("dialog [name=key]").fill(f"a/{SCRIPT}")
    page.locator("dialog [name=value]").fill(SCRIPT)
    page.locator("dialog [type=submit]").click()
    expect(page.locator("#keys")).to_contain_text(f"a/{SCRIPT}")
    expect(page.locator("#editor h2")).to_have_text(f"a/{SCRIPT}")
    value = page.locator("#editor textarea")
    expect(value).to_have_value(SCRIPT)
    value.fill("one\ntwo")
    page.get_by_role("button", name="Save").click()
    expect(page.locator("#editor")).to_contain_text("Version 2, 7 bytes")
    tab.shoot("keys")
    tab.end()


def test_escaped_keys(browser):
    """A key that is not text is shown, changed and deleted in the escaped form."""
    tab = Tab(browser)
    page = tab.page
    put("bytes/\\xff", "text")
    ask("POST", "/v1/kv-txn?escaped=true", {"success": [{"op": "put", "key": "bytes/\\xff", "value": "byte"}]})
    tab.open("keys")
    page.get_by_label("Keys that begin with").fill("bytes/")
    keys = page.locator("#keys tbody th")
    expect(keys).to_have_text(["bytes/\\xff"])
    expect(page.locator("#omitted")).to_be_visible()
    page.get_by_label("Escaped keys").check()
    expect(keys).to_have_text(["bytes/\\\\xff", "bytes/\\xff"])
    keys.last.get_by_role("button").click()
    expect(page.locator("#editor textarea")).to_have_value("byte")
    page.locator("#editor textarea").fill("other")
    page.get_by_role("button", name="Save").click()
    expect(page.locator("#editor")).to_contain_text("Version 2, 5 bytes")
    page.get_by_role("button", name="Show history").click()
    expect(page.locator("#history tbody tr")).to_have_count(2)
    tab.shoot("escaped-keys")
    fill_in(page, "Delete", {})
    expect(keys).to_have_text(["bytes/\\\\xff"])
    assert value_of("bytes/\\xff") == "text"
    tab.end()


def test_live_keys(browser):
    """The page follows other clients, shows the history of a key, and keeps its time to live."""
    tab = Tab(browser)
    page = tab.page
    tab.open("keys")
    page.get_by_label("Keys that begin with").fill("live/")
    button(page, "New key").click()
    for name, text in {"key": "live/a", "ttl": "1h", "value": "first"}.items():
        page.locator(f"dialog [name={name}]").fill(text)
    page.locator("dialog [type=submit]").click()
    expect(page.locator("#editor")).to_contain_text("left of a time to live of 3600s")
    expect(page.locator("#keys")).to_contain_text("first")
    page.locator("#editor textarea").fill("second")

    def end_before_a_change(route):
        put("live/b", "from outside")
        [since] = urllib.parse.parse_qs(urllib.parse.urlsplit(route.request.url).query)["since"]
        route.fulfill(json={"events": [], "since": since, "has_more": True})

    page.route("**/v1/kv-watch?*", end_before_a_change, times=1)
    expect(page.locator("#changes")).to_contain_text("from outside")
    expect(page.locator("#keys")).to_contain_text("from outside")
    page.get_by_role("button", name="Save").click()
    expect(page.locator("#editor")).to_contain_text("Version 2, 6 bytes, ")
    page.get_by_role("button", name="Show history").click()
    expect(page.locator("#history .value-cell")).to_have_text(["second", "first"])
    expect(page.locator("#history time")).to_have_count(2)
    tab.shoot("live-keys")
    tab.end()


def test_lines(browser):
    """A new value keeps its lines."""
    tab = Tab(browser)
    page = tab.page
    tab.open("keys")
    button(page, "New key").click()
    page.locator("dialog [name=key]").fill("certificate")
    page.locator("dialog [name=value]").fill("BEGIN\n\nx y\nEND\n")
    page.locator("dialog [type=submit]").click()
    expect(page.locator("#editor textarea")).to_have_value("BEGIN\n\nx y\nEND\n")
    assert value_of("certificate") == "BEGIN\n\nx y\nEND\n"
    tab.end()


def test_proxy(browser):
    """The console works behind a proxy that requires a password and serves the node under a path."""
    login = {"username": "erika", "password": "secret"}
    with proxy(login) as url:
        tab = Tab(browser, http_credentials=login, ignore_https_errors=True)
        page = tab.page
        tab.open("overview", url)
        expect(page.locator("#leader")).to_contain_text("Node")
        expect(page.locator("#source")).to_contain_text("live")
        page.get_by_role("link", name="API").click()
        expect(page.get_by_role("searchbox")).to_be_visible()
        page.get_by_role("link", name="Console").click()
        expect(page.locator("h1")).to_have_text("Ledger")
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
    expect(page.locator("#writer")).to_contain_text("The last write failed")
    page.locator("#writer-node").select_option("0")
    expect(page.locator("#writer")).to_contain_text("Last acknowledged write")
    for level in ["leader", "lease"]:
        expect(page.locator(f"#level-{level} .value")).to_have_text("no answer")
    expect(page.locator("#level-follower")).to_have_class("level stale")
    tab.shoot("split-brain")
    # The clients go on on every page. The isolated node does not claim that the whole cluster has stopped.
    isolated = page.locator("#reader").input_value()
    page.get_by_role("link", name="Cluster").click()
    page.locator("#node").select_option(isolated)
    expect(page.locator("#spare").locator("..")).to_contain_text("leads the others")
    expect(page.locator("#running")).to_contain_text("Last acknowledged write")
    page.locator("#running button").click()
    expect(page.locator("#running")).to_have_count(0)
    page.get_by_role("link", name="Ledger").click()
    expect(page.locator("#unconfirmed")).to_contain_text(f"the copy of node {isolated}")
    expect(page.locator("#totals")).to_contain_text("The ledger balances")
    page.get_by_role("link", name="Laboratory").click()
    page.get_by_role("link", name="Playground").click()
    # A read is still compared with the writes of the earlier run.
    page.locator("#writer-node").select_option(isolated)
    page.locator("#run").click()
    expect(page.locator("#level-follower")).to_have_class("level stale")
    page.locator("#banner button").click()
    expect(page.locator("#level-leader .value")).not_to_have_text("no answer")
    tab.end()


def test_versions(browser):
    node = ask("GET", "/version")
    tab = Tab(browser)
    tab.open("overview")
    expect(tab.page.locator("#members .build")).to_have_text([f"{node['version']} ({(node['commit'] or 'unknown')[:10]})"] * 3)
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
    # The curves go on after the page is loaded again.
    beginning = "import('/console/watch.js').then(({ seen }) => seen.points.time[0])"
    before = page.evaluate(beginning)
    page.reload()
    expect(page.locator("#leader")).to_be_visible()
    assert page.evaluate(beginning) == before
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
    # The box shows the state of the connection, so it is checked only after the response.
    row.locator("input").click()
    expect(row.locator("input")).to_be_checked()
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
            refuse(route, 401, "unauthenticated", "the token is unknown")
        elif path in ("/metrics", "/v1/cluster/replication"):
            refuse(route, 403, "forbidden", "the token lacks a scope")
        else:
            # The real nodes have no tokens, and would refuse this one.
            route.continue_(headers={name: value for name, value in route.request.headers.items() if name != "authorization"})

    page.route("**/v1/**", guard)
    page.route("**/metrics", guard)
    tab.open("overview")
    for token, heading in [("wrong", "Sign in"), (f"{secret[:9]}\u200b{secret[9:]}", "Cluster")]:
        page.get_by_label("Token").fill(token)
        page.get_by_role("button", name="Continue").click()
        expect(page.locator("h1")).to_have_text(heading)
        if heading == "Sign in":
            expect(page.get_by_role("alert")).to_contain_text("the token is unknown")
    expect(page.locator("#leader")).to_contain_text("Node")
    expect(page.locator("#spare")).to_have_text("–")
    expect(page.locator("#alarms")).to_have_text("The alarms of node 1, 2, 3 are unknown: the token lacks the scope metrics.")
    page.locator("#user summary").click()
    button(page, "Sign out").click()
    expect(page.locator("h1")).to_have_text("Sign in")
    tab.end()


def test_stale_token(browser):
    """A tab can keep the token of an earlier cluster, which a cluster without tokens refuses."""
    tab = Tab(browser)
    page = tab.page
    tab.open("overview")
    page.evaluate("sessionStorage.setItem('quorate-token', 'earlier')")
    page.reload()
    expect(page.get_by_role("alert")).to_contain_text("The cluster has no tokens")
    button(page, "Forget this token").click()
    expect(page.locator("h1")).to_have_text("Cluster")
    tab.end()


def test_api(browser):
    tab = Tab(browser)
    page = tab.page
    page.goto(f"{URL}/docs")
    expect(page.locator("h2").first).to_have_text("Transfers")
    expect(page.locator("main")).to_contain_text("PATCH /v1/accounts/{id}")
    expect(page.locator("main")).not_to_contain_text("/console")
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
    ask("POST", "/v1/accounts", {**account, "id": "0" * 126 + ":0"})
    ask("POST", "/v1/transfers", {"id": "0" * 100, "debit_account": account["id"], "credit_account": "0" * 126 + ":0", "amount": "1.00"})
    ask("PATCH", f"/v1/accounts/{account['id']}", {"closed": True})
    put("0" * 1000, "0" * 1000)
    tab = Tab(browser, viewport={"width": 375, "height": 700}, color_scheme="dark")
    page = tab.page
    tab.open("overview")
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    expect(page.locator("header nav a:visible")).to_have_text(["Ledger", "Keys", "Cluster", "Laboratory", "API"])
    for key in ["Tab", "Tab", "Tab", "Enter"]:
        page.keyboard.press(key)
    expect(page.locator("h1")).to_have_text("Keys")
    assert page.locator("header").bounding_box()["height"] < 60, "the header has several lines"
    views = {
        "ledger": "#accounts .group",
        f"ledger?account={account['id']}": "#transfers",
        f"ledger?account={account['id']}&from=2020-01-01": "#transfers .badge.warn",
        f"ledger?transfer={'0' * 100}": "#timeline",
        "ledger?tab=payments": "#payment-list",
        f"ledger?find=0={'0' * 64}": ".empty",
        "ledger?find=000": "#accounts tr:first-child",
        "ledger?tab=month": "#totals",
        "keys": "#keys",
        "overview": "#members",
        "laboratory": "#links",
        "playground": "#run",
        "conflicts": "#spend",
    }
    for name, content in views.items():
        tab.open(name)
        expect(page.locator(content)).to_be_visible()
        expect(page.locator(f"[aria-current=page][href='#{name.split('?')[0]}']").first).to_be_attached()
        width = page.evaluate("document.documentElement.scrollWidth")
        assert width <= 375, f"{name} is {width} pixels wide"
    tab.shoot("phone")
    tab.open("keys")
    button(page, "New key").click()
    expect(page.locator("dialog textarea")).to_be_visible()
    tab.end()


def main():
    pathlib.Path(FOLDER).mkdir(parents=True, exist_ok=True)
    # Chromium does not start as root with its own protection.
    protected = hasattr(os, "geteuid") and os.geteuid() != 0
    quiet = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--no-first-run"]
    everything = vars(ledger) | vars(payments) | vars(changes) | vars(staff) | vars(outages) | vars(firefox) | globals()
    names = [f"test_{name}" for name in sys.argv[4:]] or [name for name in everything if name.startswith("test_")]
    tests = [(name, everything[name]) for name in names]
    expect.set_options(timeout=PATIENCE * 1000)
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
