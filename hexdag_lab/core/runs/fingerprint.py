"""`Fingerprint`: enough of a result to tell whether another run of its node gave the same."""

from __future__ import annotations

from ..base.codec import record

EXACT = 1e-10  #: a relative difference up to this comes from the order of a sum, as with several threads
ROUNDED = 1e-5  #: the same for float32


@record
class Fingerprint:
    """The numbers and texts in a result. Other objects, such as a fitted model, are left out.

    digest  of all but its floats
    sketch  a projection of its floats, which moves by about their relative change
    """

    digest: str
    sketch: float

    def matches(self, other: Fingerprint, tolerance: float) -> bool:
        """Return whether two results are the same, apart from a relative difference of their floats."""
        return self.digest == other.digest and abs(self.sketch - other.sketch) <= tolerance
