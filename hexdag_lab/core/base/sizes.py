"""Numbers of bytes in words."""

from __future__ import annotations


def size(number: float) -> str:
    """Bytes in powers of 1000: "68 MB", "1.5 GB"."""
    for unit in ("B", "kB", "MB"):
        if number < 1000:
            return f"{number:.0f} {unit}"
        number /= 1000
    return f"{number:.1f} GB"
