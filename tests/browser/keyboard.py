"""Deciding with the keyboard alone."""

from playwright.sync_api import expect

MAX_TABS = 200


def press(button, key="Enter"):
    """Press a deciding button once it has rested. Unlike a click, Playwright's own key press does not wait for that."""
    expect(button).to_be_enabled()
    button.press(key)


def tab_to(control):
    """Press Tab until a control has the focus."""
    expect(control).to_be_enabled()
    for _ in range(MAX_TABS):
        if control.evaluate("control => control.matches(':focus')"):
            return
        control.page.keyboard.press("Tab")
    raise AssertionError(f"Tab does not reach {control}")
