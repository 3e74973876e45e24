"""Runs the items of a map, which is a node with `each=`, inside that node's one attempt.

Begin with `attempt`. `naming` recognises an item that has run before, and `shard` is one worker's part of a map with
`workers=`.
"""
