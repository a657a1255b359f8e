"""The tests of what forms send, and of the work that they must not lose. console.py runs them."""

import re

from harness import SCRIPT, Tab, ask, button, fill_in, put, value_of, wait_until
from ledger import add_seller, move, open_wallet, pay
from playwright.sync_api import Browser, Page, expect


def amounts_of(payment: str, kind: str) -> list[str]:
    """Returns the minor units of the steps of this kind, without their fees and splits."""
    return [step["amount"] for step in ask("GET", f"/v1/transfers/{payment}/steps")["data"] if step.get("kind") == kind and "role" not in step]


def hold_enter(page: Page) -> None:
    """Keeps the key down until the page has nothing left to do, and for some repetitions longer."""
    calm = 0
    while calm < 10:
        page.keyboard.down("Enter")
        page.wait_for_timeout(30)
        calm = 0 if page.locator("[aria-busy=true], [role=progressbar]").count() else calm + 1
    page.keyboard.up("Enter")


def test_held_key(browser: Browser) -> None:
    """A held key sends one step. Neither it nor an empty field takes all that is left."""
    open_wallet("key")
    tab = Tab(browser)
    page = tab.page
    for title, kind in [("Refund", "refund"), ("Chargeback", "refund"), ("Capture", "capture")]:
        payment = f"key:{title}"
        pay(payment, move("key", "wallet", "shop", "60.00", **({"kind": "hold"} if kind == "capture" else {})))
        tab.open(f"ledger?transfer={payment}")
        button(page, title).click()
        if kind == "capture":
            page.get_by_label("Keep the rest held").check()
        page.locator("dialog [name=amount]").fill("15")
        hold_enter(page)
        assert amounts_of(payment, kind) == ["1500"], amounts_of(payment, kind)
    button(page, "Capture").focus()
    hold_enter(page)
    page.keyboard.press("Enter")
    expect(page.locator("dialog [name=amount]:invalid")).to_be_focused()
    assert amounts_of("key:Capture", "capture") == ["1500"]
    tab.end()


def test_currency_of_a_form(browser: Browser) -> None:
    """A form moves only the currency that it names."""
    open_wallet("coin")
    ask("POST", "/v1/ledgers", {"id": "coin-jpy", "asset": "JPY", "scale": 0})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=coin-jpy")
    fill_in(page, "New transfer", move("coin", "wallet", "shop", "500"))
    expect(page.locator("dialog [role=alert], .news p")).to_contain_text("is in the ledger coin (USD), and this form is for the ledger coin-jpy")
    tab.shoot("other-currency")
    assert ask("GET", "/v1/accounts/coin:shop")["balance"]["balance"] == "0"
    fill_in(page, "New transfer", {"debit_account": "coin:nobody", "credit_account": "coin:nobody"})
    expect(page.get_by_role("alert")).to_contain_text("There is no account coin:nobody.")
    tab.end()


def test_listed_postings(browser: Browser) -> None:
    """A form lists the postings for the typed amount, and the node posts these."""
    open_wallet("shown")
    pay("shown:1", move("shown", "wallet", "shop", "60.00", fee={"account": "shown:bank", "amount": "2.04"}))
    pay("shown:hold", move("shown", "wallet", "shop", "100.00", kind="hold"))
    tab = Tab(browser)
    page = tab.page
    lines = page.locator("dialog li")
    tab.open("ledger?transfer=shown:1")
    for typed, wanted in [("15", ["15.00", "0.51"]), ("0.29", ["0.29", "0.00"]), ("7.77", ["7.77", "0.27"])]:
        button(page, "Refund").click()
        page.locator("dialog [name=amount]").fill(typed)
        expect(lines.locator("b")).to_have_text([f"{amount} USD" for amount in wanted])
        tab.shoot(f"refund-{typed}")
        steps = page.locator("#timeline .step > b")
        before = steps.all_inner_texts()
        fill_in(page, "Refund", {})
        expect(steps).to_have_text(before + [f"{amount} USD" for amount in wanted if amount != "0.00"])
    tab.open("ledger?transfer=shown:hold")
    button(page, "Capture").click()
    page.locator("dialog [name=amount]").fill("15")
    expect(lines).to_have_text(["15.00 USD moves from shown:wallet to shown:shop", "85.00 USD becomes free again on shown:wallet"])
    page.get_by_label("Keep the rest held").check()
    expect(lines.last).to_have_text("85.00 USD stays held on shown:wallet")
    tab.shoot("capture")
    tab.end()


def test_step_of_a_colleague(browser: Browser) -> None:
    """A refund that arrives while the form is open is shown before the form sends another one."""
    open_wallet("both")
    pay("both:1", move("both", "wallet", "shop", "60.00"))
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?transfer=both:1")
    button(page, "Refund").click()
    pay("both:back", {"kind": "refund", "of": "both:1", "amount": "15.00"})
    fill_in(page, "Refund", {"amount": "15", "note": SCRIPT})
    expect(page.locator(".conflict td")).to_have_text(["60.00 USD", "45.00 USD"])
    tab.shoot("refund-conflict")
    assert amounts_of("both:1", "refund") == ["1500"]
    # The form outlasts the button that has opened it.
    pay("both:rest", {"kind": "refund", "of": "both:1"})
    button(page, "Refund anyway").click()
    expect(page.locator("h1")).to_have_text("60.00 USD Refunded")
    expect(page.locator("dialog")).to_contain_text("Nothing is left.")
    expect(page.get_by_label("Note")).to_have_value(SCRIPT)
    tab.end()


def open_key(tab: Tab, key: str) -> None:
    tab.open("keys")
    tab.page.get_by_label("Keys that begin with").fill(key.split("/")[0] + "/")
    button(tab.page, key).click()
    expect(tab.page.locator("#editor h2")).to_have_text(key)


def test_conflict_of_a_key(browser: Browser) -> None:
    """Both versions are shown, and the typed one can still be saved, also after the key was deleted."""
    put("race/a", "old")
    tab = Tab(browser)
    page = tab.page
    open_key(tab, "race/a")
    text, versions = page.locator("#editor textarea"), page.locator(".conflict td")
    text.fill("mine")
    put("race/a", SCRIPT)
    button(page, "Save").click()
    expect(page.locator("#editor [role=alert]")).to_contain_text("Someone else has changed this")
    with page.expect_response("**/v1/kv/race/a"):
        button(page, "Refresh").click()
    expect(page.locator("#editor")).to_contain_text("Version 2")
    expect(versions).to_have_text(["old", SCRIPT, "mine"])
    expect(text).to_have_value("mine")
    tab.shoot("key-conflict")
    assert value_of("race/a") == SCRIPT
    ask("DELETE", "/v1/kv/race/a")
    button(page, "Save anyway").click()
    expect(versions).to_have_text(["old", "(deleted)", "mine"])
    button(page, "Save anyway").click()
    expect(page.locator("#editor")).to_contain_text("Version 1, 4 bytes")
    assert value_of("race/a") == "mine"
    tab.end()


def test_unsaved_text(browser: Browser) -> None:
    """A typed text outlasts another key, another node, another page and a reload."""
    put("draft/a", "old")
    put("draft/b", "other")
    tab = Tab(browser)
    page = tab.page
    open_key(tab, "draft/a")
    text = page.locator("#editor textarea")
    text.fill("mine")
    button(page, "draft/b").click()
    expect(text).to_have_value("other")
    button(page.locator("#keys"), "draft/a").click()
    expect(text).to_have_value("mine")
    put("draft/a", "theirs")
    page.locator("#node").select_option("2")
    expect(page.locator(".conflict td")).to_have_text(["old", "theirs", "mine"])
    page.get_by_role("link", name="Cluster").click()
    page.get_by_role("link", name="Keys").click()
    page.reload()
    assert tab.questions_before_leaving == 1
    button(page.locator("#unsaved"), "draft/a").click()
    expect(text).to_have_value("mine")
    button(page, "Discard my text").click()
    expect(text).to_have_value("theirs")
    tab.end()


def test_tab_and_enter(browser: Browser) -> None:
    """The button after the text saves it. A deletion asks first."""
    put("tab/a", "old")
    tab = Tab(browser)
    page = tab.page
    open_key(tab, "tab/a")
    page.locator("#editor textarea").fill("new")
    page.keyboard.press("Tab")
    expect(page.locator(":focus")).to_have_text("Save")
    page.keyboard.press("Enter")
    expect(page.locator("#editor")).to_contain_text("Version 2")
    button(page, "Delete").focus()
    hold_enter(page)
    expect(page.locator("dialog")).to_contain_text("The key tab/a is deleted")
    tab.shoot("delete")
    assert value_of("tab/a") == "new"
    tab.end()


def test_double_click(browser: Browser) -> None:
    """A double click asks once, and its second half does not answer the question."""
    open_wallet("twice")
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?account=twice:shop&tab=history")
    button(page, "Close account").dblclick()
    expect(page.locator("dialog")).to_contain_text("twice:shop will refuse new transfers")
    tab.shoot("close-account")
    submit = page.locator("dialog [type=submit]")
    # On a phone, the button of the question can lie where the first one was.
    submit.hover()
    page.mouse.down(click_count=2)
    page.mouse.up(click_count=2)
    expect(submit).to_be_enabled()
    assert not ask("GET", "/v1/accounts/twice:shop").get("closed")
    submit.dblclick()
    expect(page.locator("h1")).to_have_text("twice:shop closed")
    expect(page.locator("#changed tbody tr")).to_have_count(2)
    tab.end()


def test_changed_meanwhile(browser: Browser) -> None:
    """The forms of an account show a change of someone else before they replace it."""
    open_wallet("cut")
    path = "/v1/accounts/cut:card"
    account = {"id": "cut:card", "ledger": "cut", "limits": {"debits_must_not_exceed_credits": True}, "credit_limit": "2500.00"}
    ask("POST", "/v1/accounts", {**account, "metadata": {"plan": "basic"}})
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?account=cut:card")
    for title, other, fields, versions in [
        ("Credit limit", ("PATCH", path, {"credit_limit": "0.00"}), {"amount": "2600"}, ["2,500.00 USD", "0.00 USD", "2,600.00 USD"]),
        ("Edit metadata", ("PATCH", path, {"metadata": {"plan": None}}), {"'pair plan'": "gold"}, ["basic", "none", "gold"]),
        ("Freeze", ("PUT", f"{path}/freeze", {"frozen": "both"}), {"frozen": re.compile("only c")}, ["none", "debits and credits", "only credits"]),
    ]:
        button(page, title).click()
        theirs = ask(*other)
        fill_in(page, title, fields)
        expect(page.locator(".conflict td")).to_have_text(versions)
        tab.shoot(f"conflict-{title.split()[-1].lower()}")
        assert {**ask("GET", path), "index": None} == {**theirs, "index": None}
        fill_in(page, title, {})
        expect(page.locator("dialog")).to_have_count(0)
    mine = ask("GET", path)
    assert (mine["credit_limit"], mine["metadata"], mine["frozen"]) == ("260000", {"plan": "gold"}, "credits"), mine
    tab.end()


def test_frozen_funds(browser: Browser) -> None:
    open_wallet("cold")
    add_seller("cold", "card")
    ask("PATCH", "/v1/accounts/cold:card", {"credit_limit": "25.00"})
    ask("PUT", "/v1/accounts/cold:card/freeze", {"frozen": "both"})
    tab = Tab(browser)
    tab.open("ledger?account=cold:card")
    expect(tab.page.locator("#funds .tile").last).to_have_text("Can spendNothingwhile it is frozen")
    tab.shoot("frozen")
    tab.end()


def test_names_of_events(browser: Browser) -> None:
    """The history has the same words for the steps as the timeline."""
    open_wallet("word")
    pay("word:1", move("word", "wallet", "shop", "50.00", fee={"account": "word:bank", "share": "10%"}))
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?transfer=word:1")
    fill_in(page, "Chargeback", {"amount": "50", "keep_fee": True})
    fill_in(page, "Win dispute", {"amount": "50"})
    page.get_by_text("Who changed what").click()
    expect(page.locator("#changed td:nth-child(3)")).to_have_text(["Changed", "Reversal", "Chargeback", "Fee", "Transfer"])
    tab.end()


def test_own_live_change(browser: Browser) -> None:
    """The live changes include those of the console, although each of them renews the list."""
    put("own/a", "old")
    tab = Tab(browser)
    page = tab.page
    open_key(tab, "own/a")
    expect(page.locator("#keys tbody tr")).to_have_count(1)
    # The change must not be seen before the list is renewed.
    polls = []
    page.route("**/v1/kv-watch?*", lambda route: polls.append(route), times=1)
    wait_until(page, lambda: polls)
    page.locator("#editor textarea").fill("saved here")
    button(page, "Save").click()
    expect(page.locator("#keys")).to_contain_text("saved here")
    polls[0].continue_()
    put("own/b", "from outside")
    expect(page.locator("#changes .value-cell")).to_have_text(["from outside", "saved here"])
    tab.end()


def test_editor_in_sight(browser: Browser) -> None:
    for number in range(51):
        put(f"long/{number:02}", "1")
    for size in [{"width": 1280, "height": 720}, {"width": 375, "height": 700}]:
        tab = Tab(browser, viewport=size)
        open_key(tab, "long/00")
        expect(tab.page.locator("#editor h2")).to_be_in_viewport()
        button(tab.page, "long/45").click()
        expect(tab.page.locator("#editor h2", has_text="long/45")).to_be_in_viewport()
        tab.shoot(f"editor-{size['width']}")
        tab.end()


def test_existing_key(browser: Browser) -> None:
    put("taken/a", "old")
    tab = Tab(browser)
    page = tab.page
    tab.open("keys")
    fill_in(page, "New key", {"key": "taken/a", "value": "new"})
    expect(page.get_by_role("alert")).to_contain_text("The key taken/a exists already.")
    tab.end()


def test_smallest_amount(browser: Browser) -> None:
    open_wallet("zero")
    pay("zero:1", move("zero", "wallet", "shop", "9.00"))
    tab = Tab(browser)
    tab.open("ledger?transfer=zero:1")
    fill_in(tab.page, "Refund", {"amount": "0"})
    expect(tab.page.get_by_role("alert")).to_contain_text("The amount must be at least 0.01 USD.")
    tab.end()


def test_comma(browser: Browser) -> None:
    """Amounts whose meaning depends on the country are refused, with the reason."""
    ask("POST", "/v1/ledgers", {"id": "dinar", "asset": "KWD", "scale": 3})
    tab = Tab(browser)
    tab.open("ledger?ledger=dinar")
    for amount in ["2,600", "12,50", "1,2.50", "2.6000", "-1"]:
        fill_in(tab.page, "New transfer", move("dinar", "a", "b", amount))
        expect(tab.page.get_by_role("alert")).to_contain_text(f"The comma in {amount}" if "," in amount else "such as 1250.000, with at most 3")
    tab.end()


def test_day_before_the_account(browser: Browser) -> None:
    """The day can be corrected, also if the node has no balance for it."""
    open_wallet("young")
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?account=young:wallet&until=2020-01-01")
    expect(page.get_by_label("Last day (included)")).to_have_value("2020-01-01")
    tab.open("ledger?account=young:wallet&until=20200-01-01")
    expect(page.locator(".notice")).to_contain_text("no balance at the end of 20200-01-01")
    tab.shoot("refused-day")
    page.get_by_label("Last day (included)").fill("2020-01-02")
    page.get_by_label("Last day (included)").fill("")
    expect(page.locator("#transfers")).to_contain_text("+1,500.00")
    expect(page.locator(".notice, .problem")).to_have_count(0)
    tab.end()


def test_unknown_ledger(browser: Browser) -> None:
    open_wallet("known")
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=nowhere")
    expect(page.locator("main")).to_contain_text('There is no ledger "nowhere"')
    expect(button(page, "New transfer")).to_have_count(0)
    tab.shoot("unknown-ledger")
    page.locator("#ledger").select_option("known")
    expect(page.locator("#accounts")).to_contain_text("known:wallet")
    # A refusal of the node names the field by its label.
    fill_in(page, "New account", {"id": "two words"})
    expect(page.get_by_role("alert")).to_contain_text('"Id"')
    tab.end()
