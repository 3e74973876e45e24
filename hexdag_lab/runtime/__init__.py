"""The runtime: the controller with its inbox and thread, pools, stores and blobs.

It turns effects into messages, and stores bytes. It decides nothing: the rules are in `core.machine`, and the screens
in `views`.

Begin with `leader.controller`.
"""
