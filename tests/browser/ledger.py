"""The tests of the ledger pages. console.py runs them."""

import datetime
import re
import urllib.parse

from harness import SCRIPT, Tab, ask, button, fill_in, refuse, wait_until
from playwright.sync_api import expect


def export(page, label="Export CSV"):
    """Returns the lines of the file that a button saves."""
    with page.expect_download() as download:
        button(page, label).click()
    return download.value.path().read_text(encoding="utf-8-sig").splitlines()


def find(page, text):
    page.get_by_label("Find payments and accounts").fill(text)
    button(page, "Search").click()


def test_ledger(browser):
    """Forms create a ledger, accounts and a transfer, and the books are shown."""
    tab = Tab(browser)
    page = tab.page
    late = []
    page.route("**/v1/ledgers?*", lambda route: late.append(route), times=1)
    tab.open("")
    wait_until(page, lambda: late)
    expect(page.locator("main .loading")).to_be_visible()
    late[0].continue_()
    expect(page.locator("main")).to_contain_text("Create your first ledger")

    def fill(form, fields):
        fill_in(page, form, fields)

    fill("New ledger", {"id": "shop", "asset": "EUR", "scale": "2"})
    expect(page.locator("#ledger")).to_have_value("shop")
    for account in ["bank", "till"]:
        fill("New account", {"id": account})
        expect(page.locator("#accounts")).to_contain_text(account)
    payment = {"debit_account": "bank", "credit_account": "till", "amount": "12.50", "note": SCRIPT}
    fill("New transfer", {**payment, "amount": "1.005"})
    expect(page.locator("dialog [role=alert]")).to_contain_text("at most 2 decimals")
    fill("New transfer", payment)
    expect(page.locator("#totals")).to_contain_text("12.50 EURThe ledger balances")
    expect(page.locator(".news")).to_contain_text("12.50 EUR moved from bank to till.")
    expect(page.locator("#accounts tr.chosen")).to_have_count(2)

    fill("New transfer", {**payment, "amount": "90071992547409.93"})
    expect(page.locator("#totals")).to_contain_text("90,071,992,547,422.43 EUR")
    tab.shoot("ledger")
    page.get_by_role("link", name="till", exact=True).click()
    expect(page.locator("#transfers")).to_contain_text(SCRIPT)
    expect(page.locator("#transfers .quiet + td a")).to_have_count(2)
    tab.end()


def open_wallet(name):
    """Creates a ledger in USD with a bank, a shop, and a wallet that contains 1,500.00. The ids begin with `name`."""
    ask("POST", "/v1/ledgers", {"id": name, "asset": "USD", "scale": 2})
    for account in ["bank", "shop", "wallet"]:
        ask("POST", "/v1/accounts", {"id": f"{name}:{account}", "ledger": name})
    deposit = {"id": f"{name}:deposit", "debit_account": f"{name}:bank", "credit_account": f"{name}:wallet", "amount": "1500.00"}
    ask("POST", "/v1/transfers", deposit)


def test_statement(browser):
    """The transfers of an account have a running balance. The address leads others to the same period, and a file contains it."""
    open_wallet("books")
    order = {"debit_account": "books:wallet", "credit_account": "books:shop", "amount": "25.50"}
    ask("POST", "/v1/transactions", {"id": "books:1", "metadata": {"order": "17"}, "postings": [order, {**order, "amount": "1.00"}]})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=books")
    page.get_by_role("link", name="books:wallet", exact=True).click()
    balances = page.locator("#transfers td:last-child")
    expect(balances).to_have_text(["1,473.50", "1,473.50", "1,474.50", "1,500.00", "0.00"])
    expect(page.locator("#transfers td:nth-child(4)")).to_have_text(["", "-1.00", "-25.50", "+1,500.00", ""])
    lines = export(page)
    assert len(lines) == 6 and lines[0].startswith("type,date") and ",1473.50,USD," in lines[-1], lines
    tab.shoot("statement")

    today = datetime.datetime.now(datetime.UTC).date()
    page.get_by_label("First day").fill(str(today + datetime.timedelta(days=1)))
    expect(balances).to_have_text(["1,473.50", "1,473.50"])
    other = Tab(browser)
    other.page.goto(page.url)
    expect(other.page.locator("#transfers td:last-child")).to_have_text(["1,473.50", "1,473.50"])
    other.end()
    page.get_by_label("First day").fill("")
    page.get_by_label("Last day (included)").fill(str(today))
    expect(page.locator("#funds")).to_contain_text("Balance at the end of")
    expect(balances).to_have_count(5)

    # The postings of the transaction are one payment, although they are rows of their own in the statement.
    page.get_by_role("link", name="books:1/2").click()
    expect(page.locator("h1")).to_have_text("26.50 USD Posted")
    expect(page.locator("#timeline li")).to_have_count(2)
    expect(page.locator("main")).to_contain_text("order: 17")
    tab.shoot("transaction")
    tab.end()


def test_holds(browser):
    """Money is held, captured in parts, refunded and released. Accounts are suggested while the user types."""
    open_wallet("holds")
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=holds")
    button(page, "New transfer").click()
    page.locator("dialog [name=credit_account]").fill("holds:s")
    expect(page.locator("#credit_account option")).to_have_text(["0.00"])
    page.get_by_label("Only hold the money").check()
    payment = {"debit_account": "holds:wallet", "credit_account": "holds:shop", "amount": "1,000.00"}
    fill_in(page, "New transfer", payment)
    expect(page.locator(".news")).to_contain_text("1,000.00 USD is held on holds:wallet for holds:shop.")
    expect(page.locator("#accounts tr", has_text="holds:wallet").locator("td").first).to_have_text("500.00")

    page.get_by_role("link", name="holds:wallet", exact=True).click()
    page.get_by_role("link", name="Open holds").click()
    hold = page.locator("#payment-list tbody tr")
    fill_in(page, "Capture", {"amount": "600", "keep": True})
    expect(hold).to_contain_text("400.00 USD left")
    expect(page.locator("#funds")).to_have_text(re.compile("^Balance900.00.*Available500.00.*Held400.00"))
    tab.shoot("holds")
    page.locator(".news a").click()
    expect(page.locator("h1")).to_have_text("1,000.00 USD Partly captured")
    expect(page.locator("#actions > button")).to_have_text(["Capture", "Void", "Adjust", "Refund", "Chargeback", "Edit metadata"])
    fill_in(page, "Refund", {"amount": "600.01"})
    expect(page.get_by_role("alert")).to_contain_text("Only 600.00 USD is left.")
    fill_in(page, "Refund", {"amount": "150"})
    expect(page.locator(".news")).to_contain_text("150.00 USD moved from holds:shop to holds:wallet.")

    page.locator("#facts").get_by_role("link", name="holds:wallet", exact=True).click()
    page.get_by_role("link", name="Open holds").click()
    payment = {"credit_account": "holds:shop", "amount": "10"}
    fill_in(page, "New transfer", payment)
    expect(page.locator(".news")).to_contain_text("10.00 USD moved from holds:wallet to holds:shop.")
    button(page, "New transfer").click()
    expect(page.locator("dialog [name=debit_account]")).to_have_value("holds:wallet")
    page.keyboard.press("Escape")
    fill_in(page, "Void", {})
    expect(page.locator("main")).to_contain_text("No money is held")
    expect(page.locator("#funds")).to_have_text(re.compile("^Balance1,040.00.*Available1,040.00"))
    tab.end()


def test_metadata(browser):
    """Transfers are found by their metadata, which can be changed there."""
    open_wallet("find")
    order = {"debit_account": "find:wallet", "credit_account": "find:shop", "amount": "1.00"}
    for name, metadata in {"a": {"order": "77"}, "b": {"order": "77", "sent by": "x", "via": "the web"}, "c": {"order": "7"}}.items():
        ask("POST", "/v1/transfers", {**order, "id": f"find:{name}", "metadata": metadata})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=find")
    found = page.locator("#payment-list tbody tr")
    find(page, "order=77")
    expect(found).to_have_count(2)
    expect(found.first).to_contain_text("find:b")
    find(page, "order = 77, via=the web")
    expect(found).to_have_count(1)
    other = Tab(browser)
    other.page.goto(page.url)
    expect(other.page.locator("#payment-list tbody tr")).to_have_text([re.compile("find:b")])
    other.end()
    tomorrow = datetime.datetime.now(datetime.UTC).date() + datetime.timedelta(days=1)
    page.get_by_label("First day").fill(str(tomorrow))
    expect(page.locator("main")).to_contain_text("No payment matches")
    for text in ["order=77 order=7", "via=" + "x" * 65, "via="]:
        find(page, text)
        expect(page.get_by_role("alert")).to_contain_text("up to 64 bytes" if "x" in text else "pairs such as order=77")
        expect(page.locator("main")).not_to_contain_text("No payment matches")

    def upgraded(route):
        answer = route.fetch()
        route.fulfill(response=answer, json={**answer.json(), "complete_from": "2026-02-01T10:00:00Z"})

    page.route("**/v1/transactions?*", upgraded)
    find(page, "via=the web")
    expect(page.locator("main")).to_contain_text("Transfers from before 2026-02-01 10:00:00 UTC can be missing.")
    tab.shoot("metadata")

    page.get_by_role("link", name="find:b").click()
    # Another client changes a pair while the form is open. The form must not set the old value again.
    page.get_by_text("Edit metadata").click()
    ask("PATCH", "/v1/transfers/find:b", {"metadata": {"order": "78"}})
    page.get_by_label("New name").fill("x" * 65)
    page.get_by_label("Its value").fill("A1")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_role("alert")).to_contain_text("64 bytes")
    page.get_by_label("New name").fill("invoice")
    page.get_by_label("sent by").fill("")
    page.get_by_role("button", name="Save").click()
    expect(page.locator("#facts .pair")).to_have_text(["invoice: A1", "order: 78", "via: the web"])
    tab.end()


def test_metadata_of_postings(browser):
    """The form changes the whole payment, unless the user chooses a posting."""
    open_wallet("parts")
    order = {"debit_account": "parts:wallet", "credit_account": "parts:shop", "amount": "1.00"}
    ask("POST", "/v1/transactions", {"id": "parts:1", "metadata": {"order": "7"}, "postings": [order, order]})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=parts&transfer=parts:1")
    expect(page.locator("#timeline li")).to_have_count(2)
    for target, value, second in [(1, "8", "7"), (None, "9", "9")]:
        button(page, "Edit metadata").click()
        if target:
            page.get_by_label("Applies to").select_option(index=target)
        page.get_by_label("order").fill(value)
        fill_in(page, "Edit metadata", {})
        expect(page.locator("#timeline .pair")).to_have_text([f"order: {value}", f"order: {second}"])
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
    fill_in(page, "Close account", {})
    expect(page.locator("h1")).to_have_text("closed:wallet closed")
    expect(button(page, "New transfer")).to_have_count(0)
    expect(page.locator("main")).to_contain_text("This account is closed. Reopen it to move money.")
    tab.shoot("closed")
    page.get_by_role("link", name="All accounts").click()
    expect(page.locator("#accounts .badge")).to_have_text(["closed"])
    payment = {"credit_account": "closed:shop", "debit_account": "closed:wallet", "amount": "1"}
    fill_in(page, "New transfer", payment)
    expect(page.locator("#debit_account option")).to_have_text(["closed"])
    expect(page.get_by_role("alert")).to_contain_text("account_closed")
    button(page, "Cancel").click()
    page.get_by_role("link", name="closed:wallet", exact=True).click()
    fill_in(page, "Reopen account", {})
    expect(page.locator("h1")).to_have_text("closed:wallet")
    fill_in(page, "New transfer", {"credit_account": "closed:shop", "amount": "1"})
    expect(page.locator(".news")).to_contain_text("1.00 USD moved from closed:wallet to closed:shop.")
    tab.end()


def test_order(browser):
    """An order is captured with a fee and refunded. Its page and the search show every step."""
    open_wallet("order")
    hold = {"kind": "hold", "debit_account": "order:wallet", "credit_account": "order:shop", "amount": "100.00"}
    ask("POST", "/v1/transfers", {**hold, "id": "order:late", "expires_in": "1s"})
    ask("POST", "/v1/transfers", {**hold, "id": "order:9", "metadata": {"order": "909", "note": SCRIPT}})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?transfer=order:9")
    heading = page.locator("h1")
    expect(heading).to_have_text("100.00 USD Held")
    button(page, "Capture").click()
    page.get_by_label("Take a fee").check()
    fill_in(page, "Capture", {"share": "2.9", "fixed": "0.30", "fee_account": "order:bank", "all": True})
    expect(heading).to_have_text("100.00 USD Captured")
    fill_in(page, "Refund", {"amount": "20"})
    expect(heading).to_have_text("100.00 USD Partly refunded")
    # Each step leads to the same page.
    page.locator(".news a").click()
    expect(page.locator("#timeline [aria-current] b:first-child")).to_have_text(["Refund", "Return of fee"])
    expect(heading).to_have_text("100.00 USD Partly refunded")
    expect(page.locator("#facts")).to_contain_text("Refunded20.00 USDRemaining80.00 USD")
    expect(page.locator("#timeline b:first-child")).to_have_text(["Hold", "Capture", "Fee", "Refund", "Return of fee"])
    expect(page.locator("#timeline")).to_contain_text(SCRIPT)
    expect(page.locator("#net dd")).to_have_text(["-80.00 USD", "+77.44 USD", "+2.56 USD"])
    assert len(export(page)) == 6
    tab.shoot("payment")
    fill_in(page, "Refund", {"all": True})
    expect(heading).to_have_text("100.00 USD Refunded")
    expect(page.locator("#net dd")).to_have_text(["0.00 USD"] * 3)
    expect(button(page, "Refund")).to_have_count(0)

    tab.open("ledger?ledger=order&find=order=909")
    expect(page.locator("#payment-list .badge")).to_have_text(["Refunded"])
    assert len(export(page)) == 8
    wait_until(page, lambda: ask("GET", "/v1/transfers/order:late")["status"] == "expired")
    page.route("**/steps?*", lambda route: refuse(route, 410, "archived", "a period file is missing"))
    tab.open("ledger?transfer=order:late")
    expect(page.get_by_role("alert")).to_contain_text("a period file is missing")
    expect(page.locator("#timeline b:first-child")).to_have_text(["Hold", "Hold expired"])
    tab.end()


def test_credit(browser):
    """A credit limit is set and changed. A payout of all that is available does not draw on it."""
    open_wallet("credit")
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=credit")
    fill_in(page, "New account", {"id": "credit:card", "name": SCRIPT, "limited": True, "credit": "500"})
    expect(page.locator("#accounts")).to_contain_text(SCRIPT)
    fill_in(page, "New transfer", {"debit_account": "credit:wallet", "credit_account": "credit:card", "all": True, "amount": "70"})
    expect(page.locator(".news")).to_contain_text("70.00 USD moved")
    page.get_by_role("link", name="credit:card", exact=True).click()
    expect(page.locator("#funds")).to_contain_text("Credit limit500.00 USDCan spend570.00 USD")
    fill_in(page, "New transfer", {"credit_account": "credit:bank", "all": True})
    expect(page.locator("#funds")).to_contain_text("Balance0.00")
    fill_in(page, "Credit limit", {"amount": "50"})
    expect(page.locator("#funds")).to_contain_text("Can spend50.00 USD")

    # The page of a refused transaction names the posting that has passed the limit.
    posting = {"debit_account": "credit:card", "credit_account": "credit:shop", "amount": "30.00"}
    ask("POST", "/v1/transactions/batch?on_refusal=result", {"transactions": [{"id": "credit:1", "postings": [posting, posting]}]})
    tab.open("ledger?transfer=credit:1")
    expect(page.locator("h1")).to_have_text("30.00 USD Refused")
    expect(page.locator("#timeline li", has_text="credit:1/2")).to_contain_text("exceeds_credits")
    tab.end()


def test_sides(browser):
    """An account gets its normal side without a limit, and the limit of that side later. Its sums have the same sign."""
    open_wallet("side")
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=side")
    fill_in(page, "New account", {"id": "assets:till", "side": re.compile("^debits")})
    expect(page.locator("#accounts")).to_contain_text("assets:till")
    pay("side:1", {"debit_account": "assets:till", "credit_account": "side:shop", "amount": "30.00"})
    button(page, "Refresh").click()
    expect(page.locator("#accounts tr", has_text="assets:").locator("td:last-child")).to_have_text(["debit 30.00"] * 2)
    tab.open("ledger?ledger=side&tab=month")
    expect(page.locator("#groups td:last-child")).to_have_text(["debit 30.00", "30.00"])
    button(page, "Close the books").click()
    expect(page.locator("dialog [name=time_zone]")).to_have_value("")
    tab.open("ledger?account=assets:till&tab=history")
    fill_in(page, "Add a limit", {"credit": "5"})
    expect(page.locator("#funds")).to_contain_text("Can spend35.00 USD")
    expect(page.locator("#changed")).to_contain_text("Limit none → credits must not exceed debits")
    expect(button(page, "Add a limit")).to_have_count(0)
    tab.end()


def test_groups(browser):
    """Groups have sums, also on a past day. Slow sums delay nothing else, and large ones are not repeated."""
    open_wallet("tree")
    for name in ["a", "b"]:
        ask("POST", "/v1/accounts", {"id": f"sellers:{name}", "ledger": "tree"})
    payment = {"debit_account": "tree:wallet", "credit_account": "sellers:a", "amount": "10.00"}
    ask("POST", "/v1/transfers", {**payment, "id": "tree:1", "metadata": {"date": "2020-01-31"}})
    tab = Tab(browser)
    page = tab.page
    requests = []
    page.route("**/sums?*", lambda route: requests.append(route))
    tab.open("ledger?ledger=tree")
    expect(page.locator("#accounts tbody tr")).to_have_count(5)
    expect(page.locator("#recent li")).to_have_count(2)
    expect(page.get_by_text("Adding up the accounts")).to_be_visible()
    requests[0].fulfill(json={**requests[0].fetch().json(), "accounts": "1000000"})
    sums = page.locator("#accounts .group td:last-child")
    expect(sums).to_have_text(["10.00", "-10.00"])
    fill_in(page, "New transfer", {**payment, "credit_account": "sellers:b"})
    expect(page.locator("#recent li")).to_have_count(3)
    expect(page.locator("main")).to_contain_text("These sums are from")
    assert len(requests) == 1
    page.unroute("**/sums?*")
    button(page, "Refresh").click()
    expect(sums).to_have_text(["20.00", "-20.00"])

    page.locator("#accounts .group a").first.click()
    expect(page.locator("#totals")).to_have_text("sellers:20.00 USD2 accounts")
    page.get_by_label("At the end of").fill("2020-01-31")
    expect(page.locator("#totals b")).to_have_text("10.00 USD")
    expect(page.locator("#accounts td:last-child")).to_have_text(["10.00", "0.00"])
    assert export(page)[1].startswith("sellers:a,0.00,10.00,10.00,USD")
    assert ",10.00,USD" in export(page, "Export sums")[1]

    # The group tree: has no account on the first page.
    for number in range(50):
        ask("POST", "/v1/accounts", {"id": f"sellers:{number}", "ledger": "tree"})
    tab.open("ledger?ledger=tree")
    expect(sums).to_have_text(["20.00", "-20.00"])
    button(page, "More").click()
    expect(page.locator("#accounts")).to_contain_text("tree:wallet")
    tab.end()


def test_limited_reads(browser):
    """A token with a prefix shows its accounts. Without a leader, the copy of the node is shown with a warning."""
    open_wallet("own")
    tab = Tab(browser)
    page = tab.page
    has_leader = True

    def guard(route):
        url = urllib.parse.unquote(route.request.url)
        if "own:" not in url:
            refuse(route, 403, "forbidden", "the token permits only a prefix")
        elif has_leader or "consistency=follower" in url:
            route.continue_()
        else:
            refuse(route, 503, "no_leader", "no leader is known")

    page.route(re.compile("/v1/(ledgers|accounts|trans)"), guard)
    page.route("**/v1/whoami", lambda route: route.fulfill(json={"permissions": [{"scope": "ledger:read", "prefix": "own:"}]}))
    tab.open("ledger")
    expect(page.locator("#totals")).to_contain_text("3 accounts")
    expect(page.locator("#recent")).to_contain_text("own:deposit")
    page.get_by_role("link", name="own:wallet", exact=True).click()
    expect(page.locator("#transfers")).to_contain_text("+1,500.00")
    has_leader = False
    page.get_by_role("link", name="own:deposit").click()
    expect(page.locator("h1")).to_have_text("1,500.00 USD Posted")
    expect(page.get_by_role("progressbar")).to_have_count(0)
    expect(page.locator("#unconfirmed")).to_contain_text("can be out of date")
    has_leader = True
    expect(page.locator("#unconfirmed")).to_have_count(0)
    tab.end()


def move(ledger, debit, credit, amount, **fields):
    """Returns a posting between two accounts whose ids begin with that of their ledger."""
    return {"debit_account": f"{ledger}:{debit}", "credit_account": f"{ledger}:{credit}", "amount": amount, **fields}


def pay(payment, *postings, **metadata):
    ask("POST", "/v1/transactions", {"id": payment, "postings": postings, "metadata": metadata})


def add_seller(ledger, account, **metadata):
    limits = {"debits_must_not_exceed_credits": True}
    ask("POST", "/v1/accounts", {"id": f"{ledger}:{account}", "ledger": ledger, "limits": limits, "metadata": metadata})


def test_whole_payments(browser):
    """Postings without names or roles are shown and refunded together, in whatever order they are."""
    open_wallet("fx")
    ask("POST", "/v1/ledgers", {"id": "yen", "asset": "JPY", "scale": 0})
    for name in ["bank", "wallet"]:
        ask("POST", "/v1/accounts", {"id": f"yen:{name}", "ledger": "yen"})
    price, fee = move("fx", "wallet", "shop", "10.00"), move("fx", "shop", "bank", "0.30")
    tab = Tab(browser)
    page = tab.page
    cases = [
        ([price, move("yen", "bank", "wallet", "1500")], "10.00 USD and 1,500 JPY Posted"),
        ([fee, price], "10.00 USD Posted"),
        ([{**price, "kind": "hold"}, price, fee], "20.00 USD Held Posted"),
    ]
    for number, (postings, heading) in enumerate(cases):
        pay(f"fx:{number}", *postings)
        tab.open(f"ledger?transfer=fx:{number}")
        expect(page.locator("h1")).to_have_text(heading)
        fill_in(page, "Refund", {"all": True})
        expect(page.locator("h1")).to_have_text(heading.replace("Posted", "Refunded"))
        expect(page.locator("#net")).not_to_contain_text(re.compile("[1-9]"))

    page.route("**/v1/transactions/*", lambda route: refuse(route, 403, "forbidden", "the token permits only a prefix"))
    tab.open("ledger?transfer=fx:0/2")
    expect(page.locator("main")).to_contain_text("only a part of the payment")
    tab.end()


def test_cart(browser):
    """A cart is captured as a whole. Postings with and without a name are refunded with their fees, and the rest is charged back."""
    open_wallet("cart")
    add_seller("cart", "bikes")
    books = move("cart", "wallet", "shop", "30.00", kind="hold", name="books")
    pay("cart:1", books, move("cart", "wallet", "bikes", "70.00", kind="hold"))
    tab = Tab(browser)
    page = tab.page
    heading, net = page.locator("h1"), page.locator("#net dd")
    tab.open("ledger?transfer=cart:1")
    expect(heading).to_have_text("100.00 USD Held")
    button(page, "Capture").click()
    page.get_by_label("Take a fee").check()
    expect(page.locator("dialog [name=share], dialog [name=fixed]")).to_have_count(1)
    fill_in(page, "Capture", {"share": "10", "fee_account": "cart:bank", "all": True})
    expect(heading).to_have_text("100.00 USD Captured")
    fill_in(page, "Refund", {"target": re.compile("^books "), "all": True})
    expect(heading).to_have_text("100.00 USD Partly refunded")
    expect(net).to_have_text(["-70.00 USD", "0.00 USD", "+7.00 USD", "+63.00 USD"])
    fill_in(page, "Refund", {"amount": "10"})
    expect(net).to_have_text(["-60.00 USD", "0.00 USD", "+6.00 USD", "+54.00 USD"])

    pay("cart:payout", move("cart", "bikes", "bank", "available"))
    fill_in(page, "Refund", {"keep_fee": True, "all": True})
    expect(page.get_by_role("alert")).to_contain_text("exceeds_credits")
    expect(page.locator("dialog li")).to_have_text(["60.00 USD goes back from cart:bikes to cart:wallet"])
    fill_in(page, "Refund", {"force": True, "all": True})
    expect(heading).to_have_text("100.00 USD Refunded Forced")
    expect(net).to_have_text(["0.00 USD", "0.00 USD", "+6.00 USD", "-6.00 USD"])
    expect(page.locator("#timeline li").last).to_contain_text("Forced")
    tab.open("ledger?ledger=cart")
    page.get_by_label("Status").select_option("negative")
    expect(page.locator("#accounts tbody th")).to_have_text(["cart:bank", "cart:bikes"])
    tab.end()


def test_payment_list(browser):
    """The list has one row for each payment, and filters. The search finds accounts, ids and amounts."""
    open_wallet("list")
    add_seller("list", "ann", name="Ann Example")
    parts = {"fee": {"account": "list:bank", "share": "10%"}, "splits": [{"account": "list:ann", "amount": "5.00", "name": "tip"}]}
    pay("list:hold", move("list", "wallet", "shop", "40.00", kind="hold"), order="31")
    pay("list:paid", {"kind": "capture", "of": "list:hold", **parts})
    pay("list:back", {"kind": "refund", "of": "list:paid", "amount": "8.00", "chargeback": True})
    ask("POST", "/v1/transfers/batch?on_refusal=result", {"transfers": [move("list", "ann", "bank", "99.00", id="list:much")]})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=list&tab=payments")
    rows, ids = page.locator("#payment-list tbody tr"), page.locator("#payment-list td:nth-child(3) > a")
    expect(rows.locator("td:nth-child(2)")).to_have_text(["Refused", "Dispute open8.00 USD back", "Posted"])
    expect(rows.nth(1)).to_have_text(re.compile("^40.00 USD.*order: 31.*fee 4.00 USD.*split tip 5.00 USD"))
    page.get_by_label("Account begins with").fill("list:a")
    expect(ids).to_have_text(["list:much", "list:hold"])
    for kind, status, wanted in [("refund", "", "list:hold"), ("", "refused", "list:much"), ("", "forced", "list:hold")]:
        page.get_by_label("Kind").select_option(kind)
        page.get_by_label("Status").select_option(status)
        expect(ids).to_have_text([wanted])
    expect(rows).to_contain_text("order: 31")
    page.get_by_label("Author").fill("nobody")
    expect(page.locator("main")).to_contain_text("No payment matches")

    for text in ["ann exam", "name=Ann Example"]:
        find(page, text)
        expect(page.locator("#accounts a")).to_have_text(["list:ann"])
        find(page, "40")
        expect(ids).to_have_text(["list:hold"])
    for text, heading in [("list:ann", "list:ann"), ("list:back", "40.00 USD Dispute open")]:
        tab.open("ledger?ledger=list")
        expect(page.locator("#recent")).to_be_visible()
        find(page, text)
        expect(page.locator("h1")).to_have_text(heading)

    # This cluster has no tokens.
    def with_author(route):
        answer = route.fetch().json()
        answer["data"][0]["postings"][0]["author"] = SCRIPT
        route.fulfill(json=answer)

    page.route("**/v1/transactions?*", with_author)
    tab.open("ledger?ledger=list&tab=payments")
    expect(rows.first).to_contain_text(f"by {SCRIPT}")
    tab.end()


def test_pages_of_payments(browser):
    """A payment has one row with its present state, although its steps are on several pages, or later than the period."""
    open_wallet("many")
    numbers = range(70)
    holds = [move("many", "wallet", "shop", "1.00", id=f"many:{number}", kind="hold", metadata={"date": "2020-01-31"}) for number in numbers]
    ask("POST", "/v1/transfers/batch", {"transfers": holds})
    captures = [{"id": f"many:paid-{number}", "kind": "capture", "of": f"many:{number}"} for number in numbers]
    ask("POST", "/v1/transfers/batch", {"transfers": captures})
    pay("many:back", {"kind": "refund", "of": "many:paid-3", "amount": "0.10"})
    tab = Tab(browser)
    page = tab.page
    requests = []
    page.on("request", lambda request: "/v1/trans" in request.url and requests.append(request.url))
    tab.open("ledger?ledger=many&tab=payments")
    button(page, "More").click()
    ids, states = page.locator("#payment-list td:nth-child(3) > a"), page.locator("#payment-list .badge")
    expect(ids).to_have_text(["many:3", *(f"many:{number}" for number in reversed(numbers) if number != 3), "many:deposit"])
    expect(states).to_have_text(["Partly refunded", *["Captured"] * 69, "Posted"])
    assert len(requests) == 2, requests
    tab.open("ledger?ledger=many&tab=payments&until=2020-01-31")
    expect(states).to_have_text([*["Captured"] * 66, "Partly refunded", *["Captured"] * 3])
    tab.end()


def test_joined_payments(browser):
    """One transaction captures two orders. Each keeps its own row and page, and the refund of one leaves the other alone."""
    open_wallet("two")
    for name, amount in [("two:a", "10.00"), ("two:b", "20.00")]:
        pay(name, move("two", "wallet", "shop", amount, kind="hold"))
    fee = {"account": "two:bank", "share": "10%"}
    pay("two:night", {"kind": "capture", "of": "two:a", "fee": fee}, {"kind": "capture", "of": "two:b", "fee": fee, "amount": "5.00", "keep": True})
    pay("two:rest", {"kind": "capture", "of": "two:b"})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?transfer=two:a")
    fill_in(page, "Refund", {"all": True})
    expect(page.locator("h1")).to_have_text("10.00 USD Refunded")
    expect(page.locator("#net dd")).to_have_text(["0.00 USD"] * 3)
    page.locator("#related a").click()
    expect(page.locator("h1")).to_have_text("20.00 USD Captured")
    fill_in(page, "Refund", {"target": re.compile("^two:rest"), "all": True})
    expect(page.locator("#facts")).to_contain_text("Refunded15.00 USDRemaining5.00 USD")
    tab.open("ledger?ledger=two&tab=payments")
    expect(page.locator("#payment-list .badge")).to_have_text(["Partly refunded", "Refunded", "Posted"])
    tab.end()


def test_freeze(browser):
    """A frozen account is listed, and pays only by force until it is unfrozen."""
    open_wallet("ice")
    ask("PATCH", "/v1/accounts/ice:bank", {"closed": True})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?account=ice:wallet")
    fill_in(page, "Freeze", {"frozen": re.compile("only debits")})
    expect(page.locator("h1")).to_have_text("ice:wallet debits frozen")
    fill_in(page, "New transfer", {"credit_account": "ice:shop", "amount": "1"})
    expect(page.get_by_role("alert")).to_contain_text("account_frozen")
    fill_in(page, "New transfer", {"force": True})
    expect(page.locator("#transfers")).to_contain_text("Forced")
    page.get_by_role("link", name="All accounts").click()
    for status, wanted in [("closed", "ice:bank closed"), ("frozen", "ice:wallet debits frozen")]:
        page.get_by_label("Status").select_option(status)
        expect(page.locator("#accounts tbody th")).to_have_text([wanted])
    page.locator("#accounts a").click()
    fill_in(page, "Unfreeze", {})
    expect(page.locator("h1")).to_have_text("ice:wallet")
    page.go_back()
    expect(page.locator("main")).to_contain_text("No account is frozen")
    tab.end()


def test_month(browser):
    """A month has its turnover by group and code. Its close needs a confirmation, and can be continued."""
    open_wallet("month")
    add_seller("month", "fees:card")
    for date, amount, code in [("2019-11-30", "1.00", 7), ("2019-12-01", "2.00", 7), ("2019-12-31", "4.00", 8), ("2020-01-01", "8.00", 8)]:
        pay(f"month:{date}", move("month", "wallet", "fees:card", amount, code=code), date=date)
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=month&tab=month&prefix=month:")
    page.get_by_label("Month", exact=True).fill("2019-12")
    page.get_by_label("Time zone").fill("Pacific/Auckland")
    with page.expect_request(re.compile("turnover.*time_zone=Pacific%2FAuckland")):
        button(page, "Show").click()
    expect(page.locator("#groups td")).to_have_text(["month:fees:", "0.00", "6.00", "6.00", "others", "6.00", "0.00", "-6.00"])
    page.locator("#groups a").click()
    expect(page.locator("#codes td:last-child")).to_have_text(["2.00", "4.00"])
    page.locator("#codes a").last.click()
    expect(page.locator("#totals b").last).to_have_text("4.00 USD")
    assert ",4.00,USD" in export(page)[1]
    expect(page.locator("h2 .badge")).to_have_text("Can still change")

    fill_in(page, "Close the books", {"confirmation": "yes"})
    expect(page.get_by_role("alert")).to_contain_text("Type month to confirm")
    assert ask("GET", "/v1/ledgers/month/close")["before"] is None
    # The close, the read after it and the first repetition find the sums incomplete.
    page.route("**/close*", lambda route: route.fulfill(json={**route.fetch().json(), "complete": False}), times=3)
    fill_in(page, "Close the books", {"confirmation": "month"})
    expect(page.locator("#close")).to_contain_text("2019-12-31 are closed, in the time zone Pacific/Auckland")
    button(page, "Store the sums").click()
    expect(page.locator("#close .notice")).to_have_count(0)
    expect(page.locator("#digest")).to_have_text(ask("GET", "/v1/ledgers/month/close")["digest"])
    expect(page.locator("h2 .badge")).to_have_text("Final")
    tab.shoot("month")
    tab.end()
