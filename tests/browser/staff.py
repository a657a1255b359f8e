"""The tests of the console with real tokens, on a node that requires them. console.py runs them."""

import concurrent.futures
import contextlib
import functools
import signal

import testbed
from harness import Tab, button, fill_in
from ledger import find
from playwright.sync_api import expect

SUPPORT = ["ledger:read", "ledger:refund:buyers:", "ledger:refund:sellers:", "ledger:refund:fees"]
# The buttons that open a form or change something at once.
CHANGES = "main button:is([aria-haspopup=dialog], .act > :not(:has-text('Export'), :has-text('history')), #editor [type=submit])"


class Shop:
    """A marketplace with a deposit, a payout, an open hold, and an order that is partly refunded."""

    def __init__(self, node):
        self.node, self.url = node, node.url
        self.admin = testbed.run(testbed.BINARY, "init", "--endpoint", node.url, "--member", node.member).stdout.strip()
        self.ask("POST", "/v1/cluster/upgrade", {})
        self.ask("POST", "/v1/ledgers", {"id": "usd", "asset": "USD", "scale": 2})
        for account in ["bank", "buyers:ann", "sellers:fern", "fees"]:
            limits = {"debits_must_not_exceed_credits": account.startswith("buyers:")}
            self.ask("POST", "/v1/accounts", {"id": account, "ledger": "usd", "limits": limits})
        order = {"kind": "hold", "debit_account": "buyers:ann", "credit_account": "sellers:fern", "amount": "40.00"}
        for name, posting in {
            "deposit": {"debit_account": "bank", "credit_account": "buyers:ann", "amount": "500.00"},
            "order": order,
            "paid": {"kind": "capture", "of": "order", "fee": {"account": "fees", "share": "10%"}},
            "back": {"kind": "refund", "of": "paid", "amount": "10.00"},
            "payout": {"debit_account": "sellers:fern", "credit_account": "bank", "amount": "5.00"},
            "open": order,
        }.items():
            self.ask("POST", "/v1/transactions", {"id": name, "postings": [posting]})
        for key in ["app/mode", "other"]:
            self.ask("PUT", f"/v1/kv/{key}", "on")

    def ask(self, method, path, body=None):
        return testbed.ask(self.url, method, path, body, {"authorization": f"Bearer {self.admin}"})

    def token(self, name, scopes, **more):
        return self.ask("POST", "/v1/tokens", {"name": name, "scopes": scopes, **more})["secret"]

    def sign_in(self, tab, name, scopes, **more):
        """Also records each request that the node refuses for lack of a scope, because the page should not have sent it."""
        secret = self.token(name, scopes, **more)
        tab.open("", self.url)
        tab.page.on("response", lambda answer: answer.status == 403 and tab.faults.append(f"forbidden: {answer.url}"))
        tab.page.get_by_label("Token").fill(secret)
        button(tab.page, "Continue").click()
        expect(tab.page.locator("#user summary b")).to_have_text(name)


@contextlib.contextmanager
def open_shop():
    with testbed.Node() as node:
        yield Shop(node.start("--require-tokens").wait_for("/livez"))


@functools.cache
def shared_shop():
    """Returns a shop with further ledgers, for the tests that change nothing. Its node ends with this program."""
    shop = Shop(testbed.Node().__enter__().start("--require-tokens").wait_for("/livez"))
    shop.ask("POST", "/v1/ledgers", {"id": "jpy", "asset": "JPY", "scale": 0})
    shop.ask("POST", "/v1/ledgers", {"id": "conflicts", "asset": "USD", "scale": 2})
    # The accounts in yen come after a whole page of others.
    crowd = [(f"u:{number:04}", "usd") for number in range(1005)]
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        accounts = [{"id": id, "ledger": ledger} for id, ledger in [*crowd, ("u:y", "jpy"), ("u:z", "jpy")]]
        list(pool.map(lambda account: shop.ask("POST", "/v1/accounts", account), accounts))
    for id, debit, credit, amount, metadata in [
        ("in-yen", "u:y", "u:z", "500.0", {"booking": "88"}),
        ("in-dollars", "buyers:ann", "fees", "3.00", {"order": "77"}),
    ]:
        shop.ask("POST", "/v1/transfers", {"id": id, "debit_account": debit, "credit_account": credit, "amount": amount, "metadata": metadata})
    return shop


def test_offers(browser):
    """Each page offers a token exactly the changes that it permits."""
    views = {
        "ledger": "#recent li",
        "ledger?tab=payments": "#payment-list tbody tr",
        "ledger?tab=month": "#close",
        "ledger?account=buyers:ann": "#transfers tbody tr",
        "ledger?transfer=order": "#timeline li",
        "ledger?transfer=open": "#timeline li",
        "ledger?transfer=payout": "#timeline li",
    }
    create, edit = ["New transfer", "New account", "New ledger"], "Edit metadata"
    offers = {
        "ledger:read": [[]] * 7,
        " ".join(SUPPORT): [[], ["Void"], [], [], ["Refund"], ["Void"], []],
        "admin": [
            create,
            [*create, "Capture", "Void"],
            [*create, "Set the time zone", "Close the books"],
            ["New transfer", "Credit limit", "Freeze", "Close account", edit],
            ["Refund", "Chargeback", "Return fee", edit, "Capture after the end", "Reverse refund"],
            ["Capture", "Void", "Adjust", edit],
            ["Refund", "Chargeback", edit],
        ],
    }
    with open_shop() as shop:
        for number, (scopes, wanted) in enumerate(offers.items()):
            tab = Tab(browser)
            shop.sign_in(tab, f"staff:{number}", scopes.split())
            others = ["Keys", "Cluster", "Laboratory"] if scopes == "admin" else ["Cluster"]
            expect(tab.page.locator("header nav a")).to_have_text(["Ledger", *others, "API"])
            for (view, content), buttons in zip(views.items(), wanted, strict=True):
                tab.open(view, shop.url)
                tab.page.reload()
                expect(tab.page.locator(content).first).to_be_visible()
                expect(tab.page.locator(CHANGES)).to_have_text(buttons)
            tab.end()


def test_support(browser):
    """A person refunds and voids under their own name, on a phone. A revoked token leads back to the first page."""
    with open_shop() as shop:
        tab = Tab(browser, viewport={"width": 375, "height": 700})
        page, heading = tab.page, tab.page.locator("h1")
        shop.sign_in(tab, "staff:4711", SUPPORT, valid_for="90d")
        assert page.locator("header").bounding_box()["height"] < 60, "the header has several lines"
        page.locator("#user summary").click()
        expect(page.locator("#user li")).to_have_text(["ledger:refund for buyers: fees sellers:", "ledger:read"])
        expect(page.locator("#user")).to_contain_text("The token expires on")
        tab.shoot("signed-in")
        page.locator("#user summary").click()
        page.locator("#recent a", has_text="Partly refunded").click()
        button(page, "Refund").click()
        expect(page.locator("dialog [type=checkbox]")).to_have_count(2)
        fill_in(page, "Refund", {"note": "broken", "all": True})
        expect(heading).to_have_text("40.00 USD Refunded")
        expect(page.locator("#timeline li").last).to_contain_text("by staff:4711")
        tab.open("ledger?transfer=open", shop.url)
        fill_in(page, "Void", {})
        expect(heading).to_have_text("40.00 USD Voided")
        tab.open("ledger?tab=payments&author=staff:4711", shop.url)
        expect(page.locator("#payment-list .author")).to_have_text(["void by staff:4711", "refund by staff:4711"])
        shop.ask("DELETE", "/v1/tokens/staff:4711")
        expect(heading).to_have_text("Sign in")
        tab.end()


def test_prefixes(browser):
    """The pages begin with the prefixes of the token. The next person in the same tab gets their own pages."""
    with open_shop() as shop:
        tab = Tab(browser)
        page = tab.page
        shop.sign_in(tab, "partner", ["ledger:refund:buyers:", "ledger:refund:sellers:"])
        accounts = page.locator("#accounts tbody th")
        expect(accounts).to_have_text(["buyers:ann"])
        page.get_by_label("Accounts of the token").select_option("sellers:")
        expect(accounts).to_have_text(["sellers:fern"])
        tab.open("ledger?transfer=order", shop.url)
        button(page, "Refund").click()
        expect(page.locator("dialog")).to_contain_text("The fee stays")
        fill_in(page, "Refund", {"all": True})
        expect(page.locator("#net dd")).to_have_text(["0.00 USD", "-3.00 USD", "+3.00 USD"])
        page.locator("#user summary").click()
        button(page, "Sign out").click()
        expect(page.locator("h1")).to_have_text("Sign in")

        shop.sign_in(tab, "watcher", ["keys:read:app/"])
        expect(page.locator("header nav a")).to_have_text(["Keys", "Cluster", "API"])
        page.locator("#keys button").click()
        expect(page.locator("#editor .value-cell")).to_have_text("on")
        expect(page.locator(CHANGES)).to_have_count(0)
        tab.end()


def test_search_in_all_ledgers(browser):
    """An order is found whichever ledger and prefix are chosen, also by its bare number."""
    shop = shared_shop()
    for name, scopes in {"reader": ["ledger:read"], "two-prefixes": ["ledger:read:u:", "ledger:read:buyers:"]}.items():
        tab = Tab(browser)
        page = tab.page
        shop.sign_in(tab, name, scopes)
        for ledger, text, wanted in [("jpy", "order=77", "in-dollars"), ("usd", "88", "in-yen"), ("jpy", "77", "in-dollars")]:
            tab.open(f"ledger?ledger={ledger}", shop.url)
            expect(page.locator("#recent li").first).to_be_visible()
            find(page, text)
            expect(page.locator("#payment-list td:nth-child(3) > a")).to_have_text([wanted])
        tab.shoot("search")
        tab.end()


def test_ledgers_of_a_prefix(browser):
    shop, tab = shared_shop(), Tab(browser)
    shop.sign_in(tab, "one-prefix", ["ledger:read:u:"])
    expect(tab.page.locator("#ledger option")).to_have_text(["jpy (JPY)", "usd (USD)"])
    tab.open("ledger?ledger=jpy", shop.url)
    expect(tab.page.locator("#recent")).to_contain_text("500 JPY")
    tab.end()


def test_first_ledger(browser):
    """The ledger of the experiment on conflicts is not the one that the page opens."""
    shop, tab = shared_shop(), Tab(browser)
    shop.sign_in(tab, "visitor", ["ledger:read"])
    expect(tab.page.locator("#ledger")).to_have_value("jpy")
    tab.end()


def test_advice_for_a_reader(browser):
    shop, tab = shared_shop(), Tab(browser)
    shop.sign_in(tab, "auditor", ["ledger:read"])
    tab.open("ledger?account=u:0001", shop.url)
    expect(tab.page.locator(".empty")).to_have_text("No transfers")
    tab.end()


def test_payout(browser):
    """The page offers no refund of a payout, although the token has a prefix for both of its accounts."""
    shop, tab = shared_shop(), Tab(browser)
    shop.sign_in(tab, "refunder", [*SUPPORT, "ledger:refund:bank"])
    for payment, heading, buttons in [("order", "40.00 USD Partly refunded", ["Refund"]), ("payout", "5.00 USD Posted", [])]:
        tab.open(f"ledger?transfer={payment}", shop.url)
        expect(tab.page.locator("h1")).to_have_text(heading)
        expect(tab.page.locator(CHANGES)).to_have_text(buttons)
    tab.end()


def test_sign_out_without_a_node(browser):
    shop, tab = shared_shop(), Tab(browser)
    page = tab.page
    shop.sign_in(tab, "leaver", ["ledger:read"])
    shop.node.process.send_signal(signal.SIGSTOP)
    try:
        page.locator("#user summary").click()
        with page.expect_event("requestfailed", lambda request: request.url.endswith("/whoami")):
            button(page, "Sign out").click()
        expect(page.locator("h1")).to_have_text("Sign in")
    finally:
        shop.node.process.send_signal(signal.SIGCONT)
    shop.sign_in(tab, "next", ["ledger:read"])
    tab.end()
