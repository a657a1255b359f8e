"""The programs and the browser with which the tests use a deployment."""

import os
import subprocess
import unittest
from pathlib import Path

import testbed
from playwright.sync_api import expect, sync_playwright
from support import HERE, PYTHON, Driver, Remote
from testbed import PATIENCE

DRIVERS = {"Python": [PYTHON, HERE / "driver.py", "blocking"], "TypeScript": ["node", "driver.mjs"]}


class Case(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.drivers = {name: Driver(command) for name, command in DRIVERS.items()}
        for driver in cls.drivers.values():
            cls.addClassCleanup(driver.stop)
        expect.set_options(timeout=PATIENCE * 1000)
        quiet = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--no-first-run"]
        chromium = cls.enterClassContext(sync_playwright()).chromium
        # Chromium does not start as root with its own protection.
        cls.browser = chromium.launch(executable_path=os.environ["CHROMIUM"], args=quiet, chromium_sandbox=os.geteuid() != 0)
        cls.addClassCleanup(cls.browser.close)

    @classmethod
    def connect(cls, proxy, token, timeout=PATIENCE / 2):
        """Returns the client of each language."""
        return {name: Remote(driver).connect(proxy.url, token=token, ca=str(proxy.ca), timeout=timeout) for name, driver in cls.drivers.items()}

    def sign_in(self, url, token):
        """Returns a context manager for a page of the console, to which the user has given the token."""
        page = self.browser.new_page(ignore_https_errors=True)
        page.set_default_timeout(PATIENCE * 1000)
        page.goto(url)
        page.get_by_label("Token").fill(token)
        page.get_by_role("button", name="Continue").click()
        return page


def quorate(proxy, token, *arguments):
    """Runs the command line, and returns its result whatever the exit code is."""
    command = [testbed.BINARY, "--endpoint", proxy.url, "--ca", proxy.ca, *arguments]
    patience = [] if "--timeout" in arguments else ["--timeout", f"{PATIENCE}s"]
    return subprocess.run([*command, *patience], env=os.environ | {"QUORATE_TOKEN": token}, capture_output=True, check=False)


def curl(proxy, token, *requests):
    """Sends the requests over one connection, if the proxy keeps it open. Each is a list of options that ends with a path."""
    command = ["curl"]
    for *options, path in requests:
        common = ["--silent", "--max-time", str(PATIENCE), "--cacert", proxy.ca, "--header", f"Authorization: Bearer {token}"]
        command += [*common, *options, proxy.url + path, "--next"]
    return subprocess.run(command[:-1], capture_output=True, check=False)


def export(page, label="Export CSV"):
    """Returns the file that the console saves."""
    with page.expect_download() as download:
        page.get_by_role("button", name=label).click()
    return Path(download.value.path()).read_bytes()


def open_books(deployment):
    """Creates the ledger `usd` with the accounts `bank` and `shop`, and the account `empty`, which cannot pay."""
    deployment.ask("POST", "/v1/ledgers", {"id": "usd", "asset": "USD", "scale": 2, "time_zone": "UTC"})
    for id in ("bank", "shop", "empty"):
        deployment.ask("POST", "/v1/accounts", {"id": id, "ledger": "usd", "limits": {"debits_must_not_exceed_credits": id == "empty"}})
