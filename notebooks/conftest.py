"""Settings for `pytest --nbval notebooks`."""

import pytest


def pytest_collectstart(collector: pytest.Collector) -> None:
    """Compare an answer without its charts, whose bytes change with each release of Matplotlib or Pillow."""
    patterns = getattr(collector, "sanitize_patterns", {})
    patterns[r"data:image/png;base64,[\w+/=]+"] = "PICTURE"
