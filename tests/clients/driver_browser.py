"""Runs driver.mjs in Chromium, one call after the other: `driver_browser.py CHROMIUM NODE-URL FOLDER`."""

import sys
from pathlib import Path

from playwright.sync_api import sync_playwright

chromium, node, folder = sys.argv[1:]
QUIET = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic"]
IMPORTS = '{"imports": {"quorate": "/test/node_modules/quorate/dist/index.js"}}'

with sync_playwright() as playwright:
    page = playwright.chromium.launch(executable_path=chromium, args=QUIET).new_page()

    def serve(route):
        file = Path(folder, route.request.url.removeprefix(f"{node}/test/"))
        route.fulfill(body=file.read_text(), content_type="text/javascript")

    # Nodes permit only pages of their own sites, so the client is loaded into a page of a node.
    page.route(f"{node}/test/**", serve)
    page.goto(f"{node}/livez")
    page.add_script_tag(content=IMPORTS, type="importmap")
    for line in sys.stdin:
        print(page.evaluate("async (line) => (await import(new URL('/test/driver.mjs', location))).answer(line)", line), flush=True)
