"""A switch reaches a worker. A flag that guards a first use must not, or the worker would skip that work."""

import pytest

from hexdag_lab.pickling.settings.effects import lazy_names


@pytest.mark.parametrize(
    ("body", "is_lazy"),
    [
        ("if not _on: _on = True", False),
        ("if _on: return\n _on = True\n print('on')", False),
        ("if not _on: connect(); _on = True", True),
        ("if _on: return False\n _on = True\n return True", True),
        ("if not _on: _on = True; yield", True),
        ("if _on: raise AlreadyConnected\n _on = True", True),
    ],
)
def test_only_a_flag_that_guards_work_is_lazy(body, is_lazy):
    text = f"_on = False\ndef turn_on():\n global _on\n {body}\n"
    assert ("_on" in lazy_names(text)) is is_lazy
