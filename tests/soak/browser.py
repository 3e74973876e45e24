"""Two people with a browser each, who look at one page after the other until standard input closes.

Prints errors of the pages, pages that show nothing new any more, and requests to any other host."""

from __future__ import annotations

import sys
import threading
import time
from typing import Any

from playwright.sync_api import Error, sync_playwright

from tests.browser.conftest import CHROMIUM, QUIET, tab

PAGES = ("Decide", "Run", "Runs", "Agents", "Workers")
STALE = 120.0  #: seconds without a change on the page Runs, where one is seen every few seconds


def foreign(request: Any) -> None:
    if not request.url.startswith(("http://127.0.0.1:", "ws://127.0.0.1:", "data:", "blob:")):
        print("asks another host:", request.url, flush=True)


def newer(page: Any, text: str, since: float) -> tuple[str, float]:
    """The table of runs on a page, and since when. The last column is left out: ages change without any news."""
    lines = "".join(page.locator("table").all_inner_texts()).splitlines()
    now, at = "\n".join(line.rpartition("\t")[0] for line in lines), time.monotonic()
    if now != text:
        return now, at
    if at - since > STALE:
        print(f"a page has shown the same runs for {at - since:.0f} s", flush=True)
        return text, at
    return text, since


def main(addresses: list[str]) -> None:
    over = threading.Event()
    threading.Thread(target=lambda: (sys.stdin.read(), over.set()), daemon=True).start()
    with sync_playwright() as playwright:
        chromium = playwright.chromium.launch(executable_path=CHROMIUM, args=QUIET)
        pages = []
        for address in addresses:
            page = chromium.new_page()
            page.on("pageerror", lambda error: print("a page:", error, flush=True))
            page.on("request", foreign)
            page.goto(address)
            pages.append(page)
        news = [("", time.monotonic())] * len(pages)
        while not over.is_set():
            for name in PAGES:
                for page in pages:
                    try:
                        tab(page, name)
                    except Error as error:
                        print(f"{name} cannot be opened:", str(error).splitlines()[0], flush=True)
                if over.wait(3):
                    break
                if name == "Runs":
                    news = [newer(page, *last) for page, last in zip(pages, news, strict=True)]
        chromium.close()


if __name__ == "__main__":
    main(sys.argv[1:])
