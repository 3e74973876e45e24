"""Programs that the lab starts as agents of a study: `hx.CommandAgent`.

It starts a coding assistant or another command, and serves it the study's tools. Begin with `agent`. `programs` says
how the known assistants are started.
"""
