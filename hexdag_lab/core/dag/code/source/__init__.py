"""The text of a node's code: captured from live functions, kept in the journal, and compared.

Begin with `definitions`, the stored form. `capture` makes it from a function.
"""

from hexdag_lab.core.base.lazy_modules import load_on_use

load_on_use(__name__)
