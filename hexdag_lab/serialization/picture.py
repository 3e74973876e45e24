"""`Picture`: an image as a result. It is plain data, so reading a stored one runs no code."""

from __future__ import annotations

import struct
from dataclasses import dataclass
from io import BytesIO
from os import PathLike
from pathlib import Path
from typing import Any

from hexdag_lab.core.base.errors import SchemaError

#: The signature and the start of the first chunk, which has the size: https://www.w3.org/TR/png/#11IHDR
_PNG_START = b"\x89PNG\r\n\x1a\n\x00\x00\x00\rIHDR"
_SIZE = struct.Struct(">II")
_DRAWING_LIBRARIES = ("matplotlib", "mpl_toolkits", "seaborn")


@dataclass(frozen=True, slots=True, repr=False)
class Picture:
    """An image that a node or a tool returns. Notebooks and screens show it, and an `LLMAgent`'s model sees it.

    For a model, pictures are scaled down to 1,920 pixels, and a result shows at most eight. When a conversation has
    more than 20, only the latest eight stay, and the model is told that there were more.

    Args:
        png: The bytes of a PNG file.

    Raises:
        SchemaError: If `png` is anything else.

    Example:
        >>> def chart(sales):
        ...     return hx.Picture.from_figure(sales.plot().figure)
    """

    png: bytes

    def __post_init__(self) -> None:
        given: object = self.png
        if not isinstance(given, bytes | bytearray | memoryview):
            text = f"hx.Picture takes the bytes of a PNG file, not a {type(given).__name__}"
            raise SchemaError(f"{text}; use hx.Picture(Path(…).read_bytes()), or hx.Picture.from_figure(figure)")
        object.__setattr__(self, "png", bytes(self.png))
        if not self.png.startswith(_PNG_START) or len(self.png) < len(_PNG_START) + _SIZE.size:
            fix = "save the image as PNG, or return an image of Pillow, which can have any format"
            raise SchemaError(f"hx.Picture has got bytes that are no PNG file; {fix}")

    @classmethod
    def from_figure(cls, figure: Any) -> Picture:
        """Draw a figure of Matplotlib, or the figure of some axes.

        Raises:
            SchemaError: If it is neither.
        """
        if not hasattr(figure, "savefig"):
            figure = getattr(figure, "figure", figure)
        if not hasattr(figure, "savefig"):
            text = f"hx.Picture.from_figure takes a figure of Matplotlib, not a {type(figure).__name__}"
            raise SchemaError(f"{text}; pass plt.gcf(), or the figure from plt.subplots()")
        file = BytesIO()
        # As in Jupyter, labels outside of the axes are kept. Without the version, equal figures have equal bytes.
        figure.savefig(file, format="png", bbox_inches="tight", metadata={"Software": None})
        return cls(file.getvalue())

    @classmethod
    def replace_figures(cls, value: Any) -> Any:
        """Return a value with a picture in place of each figure or axes, also inside of lists, tuples and dicts.

        A question takes a variable in this form."""
        if type(value) is dict:
            return {key: cls.replace_figures(item) for key, item in value.items()}
        if type(value) in (list, tuple):
            return type(value)(map(cls.replace_figures, value))
        if type(value).__name__ == "ndarray" and value.dtype == object:  # the axes of `table.hist()`
            figures = {getattr(item, "figure", None) for item in value.flat}
            if len(figures) == 1 and None not in figures:
                return cls.from_figure(figures.pop())
        if type(value).__module__.partition(".")[0] in _DRAWING_LIBRARIES and hasattr(value, "figure"):
            return cls.from_figure(value)
        return value

    def save(self, path: str | PathLike[str]) -> None:
        """Write it to a file. A suffix such as ".jpg" or ".pdf" selects another format than PNG.

        Raises:
            ValueError: If Pillow knows no format with that suffix.
        """
        if Path(path).suffix.lower() in ("", ".png"):
            Path(path).write_bytes(self.png)
            return
        from PIL import Image  # slow to import

        Image.open(BytesIO(self.png), formats=["PNG"]).convert("RGB").save(path)

    def __repr__(self) -> str:
        width, height = _SIZE.unpack_from(self.png, len(_PNG_START))
        return f"<Picture of {width} x {height} pixels>"

    def __reduce__(self) -> tuple[type[Picture], tuple[bytes]]:
        return Picture, (self.png,)

    def _repr_png_(self) -> bytes:
        return self.png
