"""Works out what users' Python means, without running it. Each part imports only those listed before it.

1. `packages`, `lookups`, `secrets`: where a module comes from, what code looks up by strings, and what must be masked.
2. `identity`: the digest of a live function, which decides whether a result can be reused.
3. `signature`: what a function takes and returns, which decides whether an edge fits.
4. `source`: the text of a node's function and of all that it uses, as the journal keeps it.
5. `proposed_text`: the checks of code that arrives as text.
6. `display`: diffs and exported modules.
"""
