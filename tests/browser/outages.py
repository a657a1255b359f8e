"""The tests of lost answers and of nodes that fail and return. console.py runs them."""

import contextlib
import datetime
from collections.abc import Iterator

import testbed
from changes import amounts_of
from harness import Tab, ask, button, fill_in, leader, put, refuse, url_of, value_of, wait_until
from ledger import move, open_wallet, pay
from playwright.sync_api import Browser, Page, Route, expect

POSTS = "**/v1/transfers"


def stop(*nodes: int) -> None:
    ask("PUT", "/v1/faults", {"stopped": nodes})


def heal() -> None:
    ask("DELETE", "/v1/faults")
    testbed.wait_for("three healthy nodes", lambda: ask("GET", "/v1/cluster/replication")["tolerance"]["spare_voters"] == 1)


@contextlib.contextmanager
def open_payment(browser: Browser, name: str) -> Iterator[Tab]:
    """Shows a new payment of 60.00 with the id `name`."""
    open_wallet(name)
    pay(name, move(name, "wallet", "shop", "60.00"))
    tab = Tab(browser)
    tab.open(f"ledger?transfer={name}")
    expect(tab.page.locator("h1")).to_have_text("60.00 USD Posted")
    yield tab
    tab.end()


def lose(route: Route) -> None:
    """Lets the request arrive, but not its answer."""
    route.fetch()
    route.abort()


def expect_outcome(page: Page, text: str) -> None:
    expect(page.locator("main > .outcomes")).to_contain_text(text)


def test_refund_in_an_outage(browser: Browser) -> None:
    """The majority fails during a refund. After a reload, the page still knows the refund, and finds its outcome."""

    def fail_first(route: Route) -> None:
        stop(2, 3)
        route.continue_()

    with open_payment(browser, "doubt") as tab:
        page = tab.page
        # Without the leader, the node could refuse the refund at once.
        if leader()[0] != 1:
            ask("POST", "/v1/cluster/leader/transfer", {"to": 1})
        expect(page.locator("#node option:checked")).to_have_text("node 1 (leader)")
        page.route(POSTS, fail_first, times=1)
        fill_in(page, "Refund", {"amount": "15"})
        expect(page.locator("dialog")).to_contain_text("outcome")
        tab.shoot("unknown-outcome")
        page.reload()
        expect_outcome(page, "The outcome is not known yet: the refund of 15.00 USD for doubt.")
        button(page, "Refund").click()
        expect(page.locator("dialog [type=submit]")).to_be_disabled()
        button(page, "Cancel").click()
        tab.shoot("unknown-after-reload")
        heal()
        expect_outcome(page, "Carried out: the refund of 15.00 USD for doubt.")
        expect(page.locator("#facts")).to_contain_text("Remaining45.00 USD")
        tab.shoot("late-outcome")
        assert amounts_of("doubt", "refund") == ["1500"]


def test_lost_answer(browser: Browser) -> None:
    """Only a final refusal or a success ends the repetitions. Another tab continues them."""
    with open_payment(browser, "gone") as tab:
        page = tab.page
        page.route(POSTS, lambda route: refuse(route, 503, "no_leader", "no leader is known"))
        page.route(POSTS, lose, times=1)
        fill_in(page, "Refund", {"amount": "15"})
        expect(page.locator("dialog")).to_contain_text("Last attempt: no leader is known")
        other = page.context.new_page()
        other.goto(page.url)
        expect_outcome(other, "Carried out")
        expect(page.locator("dialog")).to_have_count(0)
        expect(page.locator("h1")).to_have_text("60.00 USD Partly refunded")
        assert amounts_of("gone", "refund") == ["1500"]
        other.close()

        page.unroute(POSTS)
        page.route(POSTS, lambda route: route.abort())
        fill_in(page, "Refund", {"amount": "5", "note": "kept"})
        expect_outcome(page, "not known yet")
        ask("PUT", "/v1/accounts/gone:shop/freeze", {"frozen": "both"})
        page.unroute(POSTS)
        expect(page.locator("dialog .outcome")).to_contain_text("Refused: the refund of 5.00 USD")
        expect(page.get_by_label("Note")).to_have_value("kept")


def test_hidden_copy(browser: Browser) -> None:
    """A proxy has repeated a transfer, and passes on the refusal of the second copy. The next attempt moves nothing more."""

    def repeat(route: Route) -> None:
        route.fetch()
        refuse(route, 503, "no_leader", "no leader is known")

    open_wallet("copy")
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=copy")
    for again, text in [("10", "Nothing new was sent"), ("11", "has reached the cluster after all")]:
        page.route(POSTS, repeat, times=1)
        fill_in(page, "New transfer", move("copy", "wallet", "shop", "10"))
        expect(page.get_by_role("alert")).to_contain_text("no leader is known")
        page.reload()
        fill_in(page, "New transfer", move("copy", "wallet", "shop", again))
        expect(page.locator("main")).to_contain_text(text)
    assert ask("GET", "/v1/accounts/copy:shop")["balance"]["display"] == "20.00"
    tab.end()


def test_giving_up(browser: Browser) -> None:
    """A write whose repetitions get no verdict can be given up. The same transfer then still moves its money only once."""
    open_wallet("stuck")
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=stuck")
    page.route(POSTS, lambda route: refuse(route, 403, "forbidden", "the token lacks a scope"))
    page.route(POSTS, lose, times=1)
    fill_in(page, "New transfer", move("stuck", "wallet", "shop", "10"))
    button(page.locator("dialog"), "Give up").click()
    expect(page.locator(".outcome")).to_have_count(0)
    page.unroute(POSTS)
    fill_in(page, "New transfer", {})
    expect(page.locator(".news")).to_contain_text("Nothing new was sent")
    assert ask("GET", "/v1/accounts/stuck:shop")["balance"]["display"] == "10.00"
    tab.end()


def test_old_write(browser: Browser) -> None:
    """A refund that has not arrived is not sent behind the user's back on the next day."""
    with open_payment(browser, "late") as tab:
        page = tab.page
        page.route(POSTS, lambda route: route.abort())
        fill_in(page, "Refund", {"amount": "15"})
        expect_outcome(page, "not known yet")
        page.clock.set_system_time(datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1))
        page.reload()
        page.unroute(POSTS)
        looks = []
        page.on("response", lambda answer: answer.status == 404 and looks.append(answer.url))
        wait_until(page, lambda: len(looks) > 1)
        assert amounts_of("late", "refund") == []
        button(page, "Send it again").click()
        expect_outcome(page, "Carried out")
        assert amounts_of("late", "refund") == ["1500"]


def test_lost_answer_of_a_key(browser: Browser) -> None:
    """The repetition of a write does not undo a newer one, and is not taken for a conflict."""

    def overtake(route: Route) -> None:
        route.fetch()
        put("echo", "newer")
        route.abort()

    tab = Tab(browser)
    page = tab.page
    tab.open("keys")
    page.route("**/v1/kv/echo", overtake, times=1)
    fill_in(page, "New key", {"key": "echo", "value": "mine"})
    expect_outcome(page, "Carried out: the new key echo.")
    assert value_of("echo") == "newer"
    tab.end()


def test_view_after_an_outage(browser: Browser) -> None:
    """A view that is opened while its node is away loads when the node is back."""
    open_wallet("away")
    tab = Tab(browser)
    page = tab.page
    tab.open("ledger?ledger=away", url_of(2))
    expect(page.locator("#recent li")).to_have_count(1)
    stop(2)
    expect(page.locator("#source")).to_contain_text("does not answer")
    page.locator("#recent a").click()
    expect(page.get_by_role("alert")).to_contain_text("no connection")
    tab.shoot("node-away")
    heal()
    expect(page.locator("h1")).to_have_text("1,500.00 USD Posted")
    expect(page.get_by_role("alert")).to_have_count(0)
    # The state of the cluster shows nothing of a single failed request.
    page.route("**/v1/accounts/away:wallet?*", lambda route: route.fulfill(status=502, body="Bad Gateway"), times=1)
    page.locator("#facts").get_by_role("link", name="away:wallet").click()
    expect(page.locator("#transfers")).to_contain_text("+1,500.00")
    tab.end()


def test_out_of_date(browser: Browser) -> None:
    """A token without scopes for the cluster sees the loss of the majority, and the warning ends with it."""
    with open_payment(browser, "dated") as tab:
        page = tab.page
        page.route("**/v1/whoami", lambda route: route.fulfill(json={"permissions": [{"scope": "ledger:read", "prefix": ""}]}))
        stop(2, 3)
        testbed.wait_for("the loss of the majority", lambda: testbed.send(url_of(1), "GET", "/readyz")[0] == 503)
        page.reload()
        expect(page.locator("#unconfirmed")).to_contain_text("can be out of date")
        expect(page.locator("#source")).to_contain_text("Node 1 reaches no majority")
        tab.shoot("out-of-date")
        page.get_by_role("link", name="See the cluster").click()
        expect(page.locator("#alarms")).to_contain_text("Node 1 reaches no leader with a majority")
        expect(page.locator("#unconfirmed")).to_have_count(0)
        tab.shoot("no-majority")
        page.go_back()
        expect(page.locator("#unconfirmed")).to_be_visible()
        heal()
        expect(page.locator("#unconfirmed")).to_have_count(0)
        expect(page.locator("#source")).to_contain_text("live")


def test_quorum_experiment(browser: Browser) -> None:
    """The experiment does not stop the node that the page reads."""
    tab = Tab(browser)
    page = tab.page
    tab.open("laboratory", url_of(2 if leader()[0] == 1 else 1))
    page.locator("li", has_text="Quorum and availability").get_by_role("button").click()
    expect(page.locator("#spare")).to_have_text("0")
    expect(page.locator(".tiles")).to_contain_text("2 of 3")
    expect(page.locator("#source")).to_contain_text("live")
    button(page, "Heal everything").click()
    expect(page.locator("#spare")).to_have_text("1")
    tab.end()
