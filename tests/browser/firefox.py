"""The test in Firefox, with the reference deployment of the manual. console.py runs it.

Playwright cannot drive the Firefox of Debian, which has no geckodriver either. The test therefore speaks Marionette, the protocol behind
that driver.
"""

import base64
import contextlib
import json
import os
import signal
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import testbed
from deployment import Deployment
from harness import FOLDER

ENTER = "\ue007"
# The browser asks no other site, and looks up no name.
QUIET = {
    "app.normandy.enabled": False,
    "app.update.auto": False,
    "browser.safebrowsing.malware.enabled": False,
    "browser.safebrowsing.phishing.enabled": False,
    "datareporting.policy.dataSubmissionEnabled": False,
    "extensions.update.enabled": False,
    "network.captive-portal-service.enabled": False,
    "network.connectivity-service.enabled": False,
    "network.dns.disabled": True,
    "network.proxy.type": 0,
    "toolkit.telemetry.enabled": False,
}


class Firefox:
    """A session of WebDriver. Elements are named by selectors of CSS, and are awaited."""

    def __init__(self, connection: socket.socket) -> None:
        self.stream = connection.makefile("rwb")
        self.receive()
        self.call("NewSession", acceptInsecureCerts=True, timeouts={"implicit": testbed.PATIENCE * 1000})

    def receive(self) -> Any:
        """A message is its length, a colon, and JSON."""
        length = b""
        while (byte := self.stream.read(1)) != b":":
            assert byte, "Firefox has ended"
            length += byte
        return json.loads(self.stream.read(int(length)))

    def call(self, command: str, **parameters: object) -> Any:
        message = json.dumps([0, 0, f"WebDriver:{command}", parameters]).encode()
        self.stream.write(b"%d:%b" % (len(message), message))
        self.stream.flush()
        _, _, error, result = self.receive()
        assert not error, f"{command} {parameters}: {error['message']}"
        return result.get("value")

    def find(self, selector: str) -> str:
        [element] = self.call("FindElement", using="css selector", value=selector).values()
        return element

    def click(self, selector: str) -> None:
        self.call("ElementClick", id=self.find(selector))

    def type(self, selector: str, text: str) -> None:
        self.call("ElementSendKeys", id=self.find(selector), text=text)

    def expect(self, selector: str, texts: list[str]) -> None:
        script = "return [...document.querySelectorAll(arguments[0])].map((element) => element.textContent.trim())"
        testbed.wait_for(f"{texts} in {selector}", lambda: self.call("ExecuteScript", script=script, args=[selector]) == texts)

    def shoot(self, name: str) -> None:
        Path(FOLDER, f"{name}.png").write_bytes(base64.b64decode(self.call("TakeScreenshot", full=False)))


@contextlib.contextmanager
def firefox(profile: Path) -> Iterator[Firefox]:
    port = testbed.spare_port()
    profile.mkdir()
    preferences = QUIET | {"marionette.port": port}
    (profile / "user.js").write_text("".join(f'user_pref("{name}", {json.dumps(value)});\n' for name, value in preferences.items()))
    command = ["firefox-esr", "--headless", "--marionette", "--no-remote", "--profile", profile]
    with (profile / "log").open("w") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log, env=os.environ | {"HOME": str(profile)}, start_new_session=True)
    try:
        with testbed.wait_for("Firefox", lambda: socket.create_connection(("127.0.0.1", port), 2 * testbed.PATIENCE)) as connection:
            yield Firefox(connection)
    finally:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def test_firefox(_: object) -> None:
    """A member of staff finds an order and refunds a part of it, over TLS and behind nginx."""
    with Deployment("nginx") as deployment, firefox(deployment.folder / "firefox") as browser:
        deployment.ask("POST", "/v1/ledgers", {"id": "usd", "asset": "USD", "scale": 2})
        for account in ["shop:ann", "shop:till", "shop:fees"]:
            deployment.ask("POST", "/v1/accounts", {"id": account, "ledger": "usd"})
        order = {"debit_account": "shop:ann", "credit_account": "shop:till", "amount": "60.00", "fee": {"account": "shop:fees", "amount": "2.04"}}
        deployment.ask("POST", "/v1/transactions", {"id": "paid", "metadata": {"order": "77"}, "postings": [order]})
        browser.call("Navigate", url=f"{deployment.url}/console")
        browser.type(".login input", deployment.create_token("staff", "ledger:refund:shop:") + ENTER)
        browser.type(".search input", "77" + ENTER)
        browser.click("#payment-list td:nth-child(3) > a")
        browser.expect("#actions button", ["Refund"])
        browser.click("#actions button")
        browser.type("dialog [name=amount]", "15")
        browser.expect("dialog li b", ["15.00 USD", "0.51 USD"])
        # nginx gives each request to another node, which is no sign of trouble.
        browser.expect("#node option, #source [role=status]", ["the proxy", "live"])
        browser.shoot("firefox")
        browser.type("dialog [name=amount]", ENTER)
        browser.expect("h1", ["60.00 USD Partly refunded"])
        browser.expect("dialog", [])
        steps = deployment.ask("GET", "/v1/transfers/paid/steps")["data"]
        assert [(step["amount"], step["author"]) for step in steps[2:]] == [("1500", "staff"), ("51", "staff")], steps
