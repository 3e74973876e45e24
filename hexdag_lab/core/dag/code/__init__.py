"""Works out what users' Python means, without running it. Each part imports only those listed before it.

1. `syntax` reads text: trees, lines and names. `own_code` tells the user's code from that of libraries.
2. `references` follows live functions to the values that they use. `lookups` finds what code names in strings,
   `packages` finds modules without importing them, and `secrets` masks keys.
3. `identity` hashes a live function, which decides whether a result can be reused.
4. `signature` reads what a function takes and returns, which decides whether an edge fits.
5. `source` captures the text of a function and of all that it uses, as the journal keeps it.
6. `proposed_text` checks code that arrives as text, and makes a change of it.
7. `display` writes diffs and exported modules.

`worker/source.py` runs approved text, and `lab/source_change.py` loads the stored code that it replaces.
"""
