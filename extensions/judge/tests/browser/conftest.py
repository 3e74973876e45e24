from tests.browser.conftest import address, browser, pages, port, start

__all__ = ["address", "browser", "pages", "port", "start"]
