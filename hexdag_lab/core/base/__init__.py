"""Building blocks that all other packages use: errors, the encoding of records, hashes, and the masking of secrets.

Begin with `errors`, and with `codec`, whose `@record` makes a class storable in a journal.
"""
