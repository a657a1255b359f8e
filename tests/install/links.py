"""Names each link or picture of the site in a folder that leads to no file of the site, or to no heading of that file."""

import sys
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    def __init__(self, path):
        super().__init__()
        self.ids, self.targets = set(), []
        self.feed(path.read_text())

    def handle_starttag(self, tag, attributes):
        attributes = dict(attributes)
        self.ids.add(attributes.get("id"))
        if tag in ("a", "img"):
            self.targets.append(urlsplit(attributes.get("href") or attributes.get("src") or ""))


def broken_links(site):
    pages = {path: Page(path) for path in site.rglob("*.html")}
    for path, page in pages.items():
        for target in (target for target in page.targets if not target.scheme):
            file = (path.parent / unquote(target.path)).resolve() if target.path else path
            has_heading = not target.fragment or (file in pages and unquote(target.fragment) in pages[file].ids)
            if not (file.is_relative_to(site) and file.is_file() and has_heading):
                yield f"{path.relative_to(site)}: no {target.geturl()}"


if __name__ == "__main__":
    sys.exit("\n".join(broken_links(Path(sys.argv[1]).resolve())) or None)
