"""The tests of disputes, parts, dates and holds on the ledger pages. console.py runs them."""

import itertools
import re

from harness import SCRIPT, Tab, ask, button, fill_in, refuse, wait_until
from ledger import add_seller, export, move, open_wallet, pay
from playwright.sync_api import Browser, Route, expect


def test_dispute(browser: Browser) -> None:
    """A dispute is won against a frozen payer. The payment is then refunded with its parts, which keep their codes."""
    open_wallet("won")
    add_seller("won", "tax")
    fee, tax = {"account": "won:bank", "share": "20%", "code": 20}, {"account": "won:tax", "share": "16%", "code": 16}
    for ride in ["won:a", "won:b"]:
        pay(ride, move("won", "wallet", "shop", "100.00", code=7, fee=fee, splits=[tax]))
        pay(f"{ride}-back", {"kind": "refund", "of": ride, "chargeback": True, "keep_fee": True})
    ask("PUT", "/v1/accounts/won:wallet/freeze", {"frozen": "debits"})
    tab = Tab(browser)
    page = tab.page
    heading = page.locator("h1")
    tab.open("ledger?transfer=won:a")
    expect(heading).to_have_text("100.00 USD Dispute open")
    tab.shoot("chargeback")
    fill_in(page, "Win dispute", {"all": True})
    expect(heading).to_have_text("100.00 USD Posted Dispute won")
    titles = ["Transfer", "Fee", "Split", "Chargeback", "Refund of split", "Reversal", "Reversal of split"]
    expect(page.locator("#timeline b:first-child")).to_have_text(titles)
    expect(button(page, "Win dispute")).to_have_count(0)
    expect(button(page, "Reverse refund")).to_have_count(0)
    tab.shoot("reversal")
    fill_in(page, "Refund", {"all": True})
    expect(page.locator("#net dd")).to_have_text(["0.00 USD"] * 4)
    assert [step["code"] for step in ask("GET", "/v1/transfers/won:a/steps")["data"][-5:]] == [7, 16, 7, 20, 16]

    tab.open("ledger?ledger=won&tab=payments")
    states = page.locator("#payment-list .badge:last-of-type")
    for choice, wanted in [("won", ["Dispute won"]), ("open", ["Dispute open"]), ("any", ["Dispute open", "Dispute won"])]:
        page.get_by_label("Chargebacks").select_option(choice)
        expect(states).to_have_text(wanted)
    assert len(export(page)) == 3
    tab.shoot("disputes")
    fill_in(page, "Win dispute", {"amount": "25"})
    expect(page.locator(".news")).to_contain_text(re.compile("25.00 USD was taken back.*split of 4.00 USD"))
    fill_in(page, "Win dispute", {"all": True})
    expect(states).to_have_text(["Dispute won"] * 2)
    tab.end()


def test_lost_dispute(browser: Browser) -> None:
    """A forced refund opens no dispute. A chargeback does, and has the fee of the bank."""
    open_wallet("lost")
    pay("lost:1", move("lost", "wallet", "shop", "50.00"))
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?transfer=lost:1")
    fill_in(page, "Refund", {"amount": "10", "force": True})
    expect(page.locator("#timeline li").last).to_contain_text("Forced")
    expect(button(page, "Lose dispute")).to_have_count(0)
    fill_in(page, "Chargeback", {"bank_fee": "15", "bank_fee_account": "lost:bank", "all": True})
    expect(page.locator("#net dd")).to_have_text(["0.00 USD", "-15.00 USD", "+15.00 USD"])
    tab.shoot("bank-fee")
    fill_in(page, "Lose dispute", {})
    expect(button(page, "Win dispute")).to_have_count(0)
    tab.open("ledger?ledger=lost&tab=payments")
    page.get_by_label("Chargebacks").select_option("any")
    expect(page.locator("#payment-list .badge")).to_have_text(["Partly refunded", "Dispute lost", "Forced"])
    expect(page.locator("#payment-list td:first-child")).to_have_text("50.00 USD")
    tab.end()


def test_history(browser: Browser) -> None:
    """An account and a payment list their changes with the values before and after, and metadata stays text."""
    open_wallet("past")
    pay("past:order", move("past", "wallet", "shop", "9.00", kind="hold"))
    pay("past:paid", {"kind": "capture", "of": "past:order", "amount": "4.00"})
    ask("PATCH", "/v1/transfers/past:paid", {"metadata": {"note": SCRIPT}})
    ask("POST", "/v1/accounts", {"id": "past:card", "ledger": "past", "credit_limit": "0"})
    for limit in ["77777.00", "100.00"]:
        ask("PATCH", "/v1/accounts/past:card", {"credit_limit": limit})
    tab = Tab(browser)
    page = tab.page
    values = page.locator("#changed .values")
    tab.open("ledger?account=past:card")
    page.get_by_role("link", name="History").click()
    expect(values.first).to_have_text(re.compile(r"Credit limit 77\D777.00 → 100.00"))
    fill_in(page, "Close account", {})
    expect(values.first).to_have_text("Closed no → yes")
    tab.shoot("account-history")
    tab.open("ledger?transfer=past:order")
    page.get_by_text("Who changed what").click()
    capture = "past:paid Amount 4.00past:order Status held → capturedpast:order Held 9.00 → 0.00"
    expect(values).to_have_text([f"past:paid note none → {SCRIPT}", capture, "past:order Amount 9.00"])
    page.set_viewport_size({"width": 375, "height": 700})
    assert page.evaluate("document.documentElement.scrollWidth") <= 375
    tab.shoot("payment-history")
    tab.end()


def test_erasure(browser: Browser) -> None:
    """An emptied field erases a personal value, the history has only its hash, and a search leaves its name out."""
    open_wallet("gone")
    pay("gone:order", move("gone", "wallet", "shop", "9.00"))
    ask("PATCH", "/v1/transfers/gone:order", {"metadata": {"personal.name": "Ann Lee", "ticket": "t-4711"}})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=gone&find=t-4711")
    expect(page.get_by_text("The text was compared with")).to_contain_text("ticket")
    expect(page.get_by_text("The text was compared with")).not_to_contain_text("personal.name")
    tab.open("ledger?transfer=gone:order")
    expect(page.get_by_text("Ann Lee").first).to_be_visible()
    fill_in(page, "Edit metadata", {"'pair personal.name'": ""})
    expect(page.get_by_text("Ann Lee")).to_have_count(0)
    page.get_by_text("Who changed what").click()
    expect(page.locator("#changed .values").first).to_have_text(re.compile(r"personal.name sha256:(\w{8})… → erased:\1…"))
    tab.end()


def test_time_zone(browser: Browser) -> None:
    """A ledger gets its time zone at its creation, or once later."""
    open_wallet("zone")
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=zone&tab=month")
    fill_in(page, "Set the time zone", {"time_zone": "Asia/Tokyo"})
    expect(button(page, "Set the time zone")).to_have_count(0)
    fill_in(page, "New ledger", {"id": "zoned", "asset": "JPY", "scale": "0", "time_zone": "Asia/Tokyo"})
    expect(page.locator("#ledger")).to_have_value("zoned")
    assert [ask("GET", f"/v1/ledgers/{ledger}")["time_zone"] for ledger in ["zone", "zoned"]] == ["Asia/Tokyo"] * 2
    tab.end()


def test_kept_fee(browser: Browser) -> None:
    """The return of a fee is no refund. A wrong refund is reversed without force."""
    open_wallet("kept")
    pay("kept:1", move("kept", "wallet", "shop", "50.00", fee={"account": "kept:bank", "share": "10%"}))
    pay("kept:back", {"kind": "refund", "of": "kept:1", "keep_fee": True})
    tab = Tab(browser)
    page = tab.page
    heading, forms = page.locator("h1"), page.locator("[aria-haspopup=dialog]")
    tab.open("ledger?transfer=kept:1")
    expect(forms).to_have_text(["Return fee", "Edit metadata", "Reverse refund"])
    fill_in(page, "Return fee", {"all": True})
    expect(page.locator(".news")).to_contain_text("A fee of 5.00 USD was returned from kept:bank to kept:shop.")
    expect(forms).to_have_text(["Edit metadata", "Reverse refund", "Reverse return"])
    expect(heading).to_have_text("50.00 USD Refunded")
    fill_in(page, "Reverse refund", {"all": True})
    expect(page.locator("#timeline .step span:has(b)").last).to_have_text("Reversal")
    expect(heading).to_have_text("50.00 USD Posted")
    tab.end()


def test_fee_after_a_kept_half(browser: Browser) -> None:
    """The form for the rest of a payment lists the part of the fee that then moves."""
    open_wallet("half")
    pay("half:1", move("half", "wallet", "shop", "100.00", fee={"account": "half:bank", "amount": "9.99"}))
    pay("half:back", {"kind": "refund", "of": "half:1", "amount": "50.00", "keep_fee": True})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?transfer=half:1")
    button(page, "Refund").click()
    page.get_by_label("All that is left").check()
    expect(page.locator("dialog li b")).to_have_text(["50.00 USD", "5.00 USD"])
    fill_in(page, "Refund", {"all": True})
    expect(page.locator(".news")).to_contain_text("A fee of 5.00 USD was returned")
    tab.end()


def test_fare_and_tip(browser: Browser) -> None:
    """A void is no second charge. A fare that has neither a name nor a payee of its own is refunded with its fee."""
    open_wallet("fare")
    pay("fare:hold", move("fare", "wallet", "shop", "20.00", kind="hold"))
    fare = move("fare", "wallet", "shop", "30.00", fee={"account": "fare:bank", "share": "10%"})
    pay("fare:1", {"kind": "void", "of": "fare:hold"}, fare, move("fare", "wallet", "shop", "4.00"))
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=fare&tab=payments")
    expect(page.locator("#payment-list td:first-child")).to_have_text(["34.00 USD", "1,500.00 USD"])
    tab.shoot("void")
    tab.open("ledger?transfer=fare:1")
    net = page.locator("#net dd")
    fill_in(page, "Refund", {"target": re.compile("^30.00"), "amount": "10"})
    expect(net).to_have_text(["-24.00 USD", "+22.00 USD", "+2.00 USD"])
    fill_in(page, "Refund", {"keep_fee": True, "all": True})
    expect(net).to_have_text(["0.00 USD", "-2.00 USD", "+2.00 USD"])
    tab.end()


def test_dates(browser: Browser) -> None:
    """A refund does not show the date of its payment. A date that is no day is refused."""
    open_wallet("day")
    pay("day:1", move("day", "wallet", "shop", "9.00"), date="2020-01-31", order="5")
    pay("day:back", {"kind": "refund", "of": "day:1"})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=day&tab=payments")
    expect(page.locator("#payment-list .pair")).to_have_text(["order: 5"])
    expect(page.locator("#payment-list .date")).to_have_text(["", ""])
    page.get_by_label("Kind").select_option("transfer")
    expect(page.locator("#payment-list .date")).to_have_text(["dated 2020-01-31", ""])
    fill_in(page, "New transfer", move("day", "wallet", "shop", "1", pairs="date=2020/01/15"))
    expect(page.get_by_role("alert")).to_contain_text("invalid_value")
    fill_in(page, "New transfer", {"pairs": ""})
    page.locator(".news a").click()
    date = page.locator("#facts dt:text-is('Date') + dd")
    fill_in(page, "Edit metadata", {"name": "date", "value": "2020-01-15"})
    expect(date).to_have_text("2020-01-15")
    tab.end()


def test_statement_by_date(browser: Browser) -> None:
    """The statement of a month and its file follow the dates. The close makes them final."""
    open_wallet("stay")
    pay("stay:late", move("stay", "shop", "wallet", "4.00"), date="2020-02-29")
    for date, amount in [("2020-03-01", "8.00"), ("2020-02-01", "1200.00"), ("2020-01-31", "1.00")]:
        pay(f"stay:{date}", move("stay", "wallet", "shop", amount), date=date)
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?account=stay:shop")
    page.get_by_label("Month").fill("2020-02")
    balances = page.locator("#transfers td:last-child")
    expect(balances).to_have_text(["1.00", "1,201.00", "1,197.00", "1,197.00"])
    expect(page.locator("#transfers .time")).to_have_text(["2020-02-01", "2020-02-29"])
    expect(page.locator("#transfers b")).to_have_text(["+1,200.00", "-4.00"])
    expect(page.locator("#transfers .badge")).to_have_text("Can still change")
    assert [line.split(",")[6] for line in export(page)[1:]] == ["1.00", "1201.00", "1197.00", "1197.00"]
    wait_until(page, lambda: ask("PUT", "/v1/ledgers/stay/close", {"before": "2020-03-01", "time_zone": "Europe/Berlin"})["complete"])
    page.reload()
    expect(page.locator("#transfers .badge")).to_have_text("Final")
    expect(page.get_by_label("Month")).to_have_value("2020-02")
    tab.shoot("statement-by-date")
    tab.open("ledger?ledger=stay&until=2020-01-31")
    page.get_by_role("link", name="stay:shop", exact=True).click()
    expect(balances).to_have_text(["0.00", "1.00", "1.00"])
    tab.end()


def test_holds_add_up(browser: Browser) -> None:
    """The open holds add up to the pending sum, although a capture comes between the two reads."""
    open_wallet("sum")
    pay("sum:1", move("sum", "wallet", "shop", "90.00", kind="hold", name="room"), move("sum", "wallet", "bank", "5.00", kind="hold"))
    tab = Tab(browser)
    page = tab.page
    holds = re.compile("/v1/transactions.*status=held")
    numbers = itertools.count()

    def capture() -> None:
        pay(f"sum:paid-{next(numbers)}", {"kind": "capture", "of": "sum:1/room", "amount": "10.00", "keep": True})

    def overtake(route: Route) -> None:
        capture()
        route.continue_()

    def forget(route: Route) -> None:
        capture()
        refuse(route, 410, "state_forgotten", "the node has forgotten this state")

    def expect_held(amount: str) -> None:
        expect(page.locator("#funds")).to_contain_text(f"Held for this account{amount}")
        expect(page.locator("#payment-list")).to_contain_text(f"{amount} USD for this account")

    page.route(holds, overtake, times=1)
    tab.open("ledger?account=sum:shop&tab=holds&until=2020-01-01")
    expect_held("90.00")
    tab.shoot("holds-of-a-seller")
    page.route(holds, forget, times=1)
    button(page, "Refresh").click()
    expect_held("70.00")

    for number in range(50):
        pay(f"sum:out-{number}", move("sum", "shop", "bank", "1.00", kind="hold"))
    button(page, "Refresh").click()
    expect(button(page, "More")).to_be_visible()
    page.route(holds, forget, times=1)
    button(page, "More").click()
    expect_held("60.00")
    button(page, "More").click()
    expect(page.locator("#payment-list tbody tr")).to_have_count(51)

    page.route(holds, forget, times=3)
    button(page, "Refresh").click()
    expect(page.get_by_role("alert")).to_contain_text("state_forgotten")
    tab.end()


def test_heading_stays_first(browser: Browser) -> None:
    """An account appears below its heading. Only an observer sees a wrong order, which the next rendering would correct."""
    open_wallet("head")
    tab = Tab(browser)
    tab.page.add_init_script("""new MutationObserver(() => {
        if (document.querySelector('#funds ~ .title')) console.error('the heading is below the funds');
    }).observe(document, { childList: true, subtree: true })""")
    tab.open("ledger?account=head:wallet")
    expect(tab.page.locator("#transfers")).to_be_visible()
    tab.end()


def test_adjustments(browser: Browser) -> None:
    """A hold is raised, lowered and extended from its page. Each view shows the effects, and none takes them for captures."""
    open_wallet("inn")
    pay("inn:stay", move("inn", "wallet", "shop", "100.00", kind="hold"), booking="inn-7")
    tab = Tab(browser, viewport={"width": 1280, "height": 1000})
    page = tab.page
    heading, effects = page.locator("h1"), page.locator("dialog .effects li")
    tab.open("ledger?transfer=inn:stay")
    fill_in(page, "Adjust", {})
    expect(page.get_by_role("alert")).to_contain_text("Enter an amount or a new end.")
    fill_in(page, "Adjust", {"how": re.compile("Lower"), "amount": "100.01"})
    expect(page.get_by_role("alert")).to_contain_text("Only 100.00 USD is left.")
    page.locator("dialog [name=how]").select_option("raise")
    page.locator("dialog [name=amount]").fill("50")
    page.get_by_label("Expires in").fill("7d")
    expect(effects).to_have_text(["50.00 USD more is held on inn:wallet", "150.00 USD is then held for inn:shop, until 7d from now"])
    tab.shoot("adjust")
    fill_in(page, "Adjust", {})
    expect(heading).to_have_text("150.00 USD Held")
    expect(page.locator(".news")).to_contain_text("The hold on inn:wallet was adjusted: +50.00 USD. 150.00 USD held until 2")
    fill_in(page, "Adjust", {"how": re.compile("Lower"), "amount": "30"})
    expect(heading).to_have_text("120.00 USD Held")
    fill_in(page, "Adjust", {"how": re.compile("Set"), "amount": "42.10"})
    expect(heading).to_have_text("42.10 USD Held")
    # After this raise, the remainder equals the first amount although a part is captured.
    pay("inn:bar", {"kind": "capture", "of": "inn:stay", "amount": "2.10", "keep": True})
    pay("inn:night", {"kind": "adjust", "of": "inn:stay", "change": "60.00"})
    page.reload()
    expect(heading).to_have_text("102.10 USD Partly captured")
    amounts = ["100.00 USD", "+50.00 USD", "-30.00 USD", "-77.90 USD", "2.10 USD", "+60.00 USD"]
    expect(page.locator("#timeline .step > b")).to_have_text(amounts)
    page.get_by_text("Who changed what").click()
    expect(page.locator("#changed tbody tr").nth(3)).to_contain_text(re.compile(r"Adjustment\S+ Change -30.00inn:stay Held 150.00 → 120.00$"))
    expect(page.locator("#changed tbody tr").nth(4)).to_contain_text(re.compile(r"Change \+50.00.*Expires none → 2"))
    tab.shoot("adjustments")

    rows = page.locator("#payment-list tbody tr")
    for view in ["tab=payments&kind=adjust", "find=booking%3Dinn-7", "find=120.00"]:
        tab.open(f"ledger?ledger=inn&{view}")
        expect(rows).to_have_text([re.compile("^102.10 USD Partly captured.*100.00 USD left")])
    tab.open("ledger?transfer=inn:night")
    fill_in(page, "Adjust", {"how": re.compile("Set"), "amount": "0"})
    expect(heading).to_have_text("2.10 USD Captured")
    expect(page.locator("#timeline li").last).to_contain_text("The hold has ended")
    expect(button(page, "Adjust")).to_have_count(0)
    tab.end()


def test_excess(browser: Browser) -> None:
    """A capture exceeds its hold only on request, and can follow its end. After a remembered refusal, the same form gets a new id."""
    open_wallet("tip")
    pay("tip:meal", move("tip", "wallet", "shop", "40.00", kind="hold"))
    pay("tip:fuel", move("tip", "wallet", "shop", "75.00", kind="hold", expires_in="1s"))
    tab = Tab(browser)
    page = tab.page
    heading, effects = page.locator("h1"), page.locator("dialog .effects li")
    tab.open("ledger?transfer=tip:meal")
    expect(button(page, "Capture after the end")).to_have_count(0)
    fill_in(page, "Capture", {"amount": "46"})
    expect(page.get_by_role("alert")).to_contain_text("Only 40.00 USD is left.")
    ask("PUT", "/v1/accounts/tip:wallet/freeze", {"frozen": "debits"})
    fill_in(page, "Capture", {"excess": True})
    expect(page.get_by_role("alert")).to_contain_text("account_frozen")
    expect(effects).to_have_text([
        "46.00 USD moves from tip:wallet to tip:shop", "6.00 USD of it is not held, and comes from the free money of tip:wallet",
    ])
    tab.shoot("excess")
    ask("PUT", "/v1/accounts/tip:wallet/freeze", {"frozen": "none"})
    fill_in(page, "Capture", {})
    expect(heading).to_have_text("46.00 USD Captured")
    expect(page.locator("#timeline li").last).to_contain_text("With excess")

    wait_until(page, lambda: ask("GET", "/v1/transfers/tip:fuel")["status"] == "expired")
    ask("PUT", "/v1/accounts/tip:wallet/freeze", {"frozen": "debits"})
    tab.open("ledger?transfer=tip:fuel")
    expect(heading).to_have_text("75.00 USD Expired")
    fill_in(page, "Capture after the end", {"amount": "52.30", "force": True})
    expect(heading).to_have_text("52.30 USD Captured Forced")
    expect(page.locator("#timeline b:first-child")).to_have_text(["Hold", "Hold expired", "Capture"])
    tab.shoot("late-capture")
    button(page, "Capture after the end").click()
    pay("tip:wash", {"kind": "capture", "of": "tip:fuel", "amount": "8.00", "excess": True, "force": True})
    fill_in(page, "Capture after the end", {"amount": "8", "force": True})
    expect(page.locator("dialog .conflict td")).to_have_text(["52.30 USD", "60.30 USD"])
    button(page, "Cancel").click()
    expect(heading).to_have_text("60.30 USD Captured Forced")

    pay("tip:taxi", move("tip", "bank", "shop", "9.00", kind="hold"))
    ask("PUT", "/v1/accounts/tip:bank/freeze", {"frozen": "debits"})
    tab.open("ledger?transfer=tip:taxi")
    fill_in(page, "Adjust", {"amount": "3"})
    expect(page.get_by_role("alert")).to_contain_text("account_frozen")
    button(page, "Cancel").click()
    tab.open("ledger?ledger=tip&tab=payments&status=refused")
    expect(page.locator("#payment-list tbody tr")).to_contain_text([re.compile(r"^\+3.00 USD Refused.*not adjusted"), "46.00 USD Refused"])
    tab.end()
