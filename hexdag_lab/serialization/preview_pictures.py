"""Figures and photos as PNG files of a limited size. Pillow is only imported to scale or convert one."""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Mapping
from importlib import import_module
from io import BytesIO
from typing import Any

MOST_IMAGE = 256 * 1024  #: bytes
LONGEST_SIDE = 800  #: pixels of a picture that is scaled


def png_of_figure(figure: Any) -> bytes:
    """Draw a figure of matplotlib, or anything else with `savefig`."""
    out = BytesIO()
    figure.savefig(out, format="png", dpi=80)
    return scaled(out.getvalue(), MOST_IMAGE)


def png_of_repr(value: Any) -> bytes | None:
    """Return the picture that a value gives to Jupyter; None if it gives none."""
    for kind in ("png", "jpeg"):
        method = f"_repr_{kind}_"
        data = getattr(value, method)() if hasattr(type(value), method) else None
        if (png := png_of_bundle({f"image/{kind}": _without_metadata(data)})) is not None:
            return png
    return None


def bundle_of(value: Any) -> dict[str, Any]:
    """Return the data of a value's `_repr_mimebundle_` by MIME type; nothing if that fails."""
    try:
        return dict(_without_metadata(value._repr_mimebundle_(include=None, exclude=None)) or {})
    except Exception:  # it may need a program or a kernel; the value still has a `repr`
        return {}


def png_of_bundle(bundle: Mapping[str, Any]) -> bytes | None:
    """Return the picture among data by MIME type; None if there is none."""
    for mime in ("image/png", "image/jpeg"):
        data = bundle.get(mime)
        data = b64decode(data) if isinstance(data, str) else data
        if isinstance(data, bytes):
            return scaled(data, MOST_IMAGE) if mime == "image/png" else png_of_image(_opened(data))
    return None


def _without_metadata(shown: Any) -> Any:
    return shown[0] if isinstance(shown, tuple) else shown


def scaled(png: bytes, most: int) -> bytes:
    """Return a PNG file, scaled down if it has more than `most` bytes."""
    return png if len(png) <= most else png_of_image(_opened(png), most)


def png_of_image(image: Any, most: int = MOST_IMAGE) -> bytes:
    """Encode an image of Pillow in at most `most` bytes, or as one pixel. The image is not changed."""
    image = in_8_bits(image)
    factor = min(1.0, LONGEST_SIDE / max(image.size))
    while True:
        size = tuple(max(1, int(side * factor)) for side in image.size)
        out = BytesIO()
        image.resize(size, reducing_gap=2.0).save(out, format="png")
        if out.tell() <= most or size == (1, 1):
            return out.getvalue()
        factor *= 0.95 * (most / out.tell()) ** 0.5


def in_8_bits(image: Any) -> Any:
    """Return an image of Pillow in a mode that PNG has, and that can be scaled."""
    if image.mode.startswith(("I", "F")):  # `convert` would clip these to 255, and show a white picture
        image = image.convert("F")
        low, high = image.getextrema()
        scale = 255 / ((high - low) or 1)
        return image.point(lambda level: (level - low) * scale).convert("L")
    if image.mode in ("L", "RGB", "RGBA"):
        return image
    return image.convert("RGBA" if image.has_transparency_data else "RGB")


def _opened(data: bytes) -> Any:
    return import_module("PIL.Image").open(BytesIO(data))
