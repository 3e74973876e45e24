"""Reads a report without a browser."""

import gzip
import re
from base64 import b64decode
from html import unescape


def text_of(page):
    """Return what a reader without JavaScript gets."""
    article = re.search("<article.*</article>", page, re.DOTALL)[0]
    return " ".join(unescape(re.sub("<[^>]*>", "", re.sub("</(li|p|h.|summary)>", " ", article))).split())


def everything_in(page):
    return page + gzip.decompress(b64decode(re.search('"history":"(.*?)"', page)[1])).decode()


def assert_in_order(text, *parts):
    assert [part for part in parts if part not in text] == [], text
    assert sorted(parts, key=text.rindex) == list(parts), text
