"""Screens: plain data computed from a run's state, and thin layers that draw it.

`model` computes the data, and `session` keeps one open screen up to date. `static` draws it in a browser, for
`notebook` and `web`; `render` draws it as text or static HTML. Begin with `screens`, which chooses the screen for a
value.
"""
