"""What the browser tests share: their arguments, requests to the cluster, and a tab."""

import json
import re
import sys
import urllib.parse
import urllib.request

import testbed
from playwright.sync_api import expect
from testbed import PATIENCE

CHROMIUM, URL, FOLDER = sys.argv[1:4]
# A text that would run as a script if a page did not escape it.
SCRIPT = '<script>document.title = "broken"</script><img src=x onerror="document.title = \'broken\'">'


def ask(method, path, body=None, url=URL):
    """Sends a request to a node and returns the JSON of the answer."""
    return json.loads(testbed.request(url, method, path, body) or "null")


def put(key, value):
    """Writes a key. Slashes in its path are encoded, so that no program shortens the path."""
    path = f"{URL}/v1/kv/{urllib.parse.quote(key, safe='')}"
    urllib.request.urlopen(urllib.request.Request(path, value.encode(), method="PUT"), timeout=PATIENCE).close()


def value_of(key):
    with urllib.request.urlopen(f"{URL}/v1/kv/{urllib.parse.quote(key, safe='')}", timeout=PATIENCE) as answer:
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
        self.questions_before_leaving = 0
        context = browser.new_context(**options)
        self.page = context.new_page()
        self.page.set_default_timeout(PATIENCE * 1000)
        self.page.on("pageerror", lambda error: self.faults.append(f"exception: {error}"))
        self.page.on("console", self.hear)
        self.page.on("dialog", self.answer)
        self.page.on("request", self.see)

    def answer(self, dialog):
        if dialog.type == "beforeunload":
            self.questions_before_leaving += 1
            dialog.accept()
        else:
            self.faults.append("a dialog opened")
            dialog.dismiss()

    def hear(self, message):
        # The browser reports every refused or failed request, even if the page handles it. Nodes refuse requests in these tests.
        if message.type in ("error", "warning") and "Failed to load resource" not in message.text:
            self.faults.append(f"console: {message.text}")

    def see(self, request):
        if not request.url.startswith(("http://127.0.0.1:", "https://127.0.0.1:", "data:")):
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

    def holds():
        # Only while Playwright has control does it run the handlers of routes.
        page.wait_for_timeout(50)
        return condition()

    testbed.wait_for("a state of the page", holds)


def button(place, name):
    return place.get_by_role("button", name=name, exact=True)


def fill_in(page, title, fields):
    """Opens the dialog with this title if it is closed, and sends these fields. True checks a box, and a pattern selects an option."""
    dialog = page.get_by_role("dialog", name=title)
    if not dialog.is_visible():
        button(page, title).click()
    for name, value in fields.items():
        field = dialog.locator(f"[name={name}]")
        if value is True:
            field.check()
        elif isinstance(value, re.Pattern):
            field.select_option(label=field.locator("option", has_text=value).text_content())
        else:
            field.fill(value)
    dialog.locator("[type=submit]").click()


def refuse(route, status, code, detail):
    route.fulfill(status=status, json={"code": code, "outcome": "not_applied", "detail": detail})
