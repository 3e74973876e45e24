from tests.lab.conftest import _gates, url
from tests.tools.conftest import any_lab, book, model, restartable, screen_of

__all__ = ["_gates", "any_lab", "book", "model", "restartable", "screen_of", "url"]
