"""The commands of `hexdag-lab`. Each module has those for one purpose, and its `add` adds them to the parser.

`cli.main` lists the modules. `queues` is a typical one to begin with.
"""
