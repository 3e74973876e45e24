"""`ShownPicture`: an image inside a value, and the file that a provider gets of it.

Pillow and pydantic-ai are slow to import, and a value can only be one of theirs if they are loaded already.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from functools import cached_property
from hashlib import sha256
from io import BytesIO
from typing import Any, NamedTuple

from hexdag_lab.serialization.picture import Picture
from hexdag_lab.serialization.preview_pictures import in_8_bits

MAX_BYTES = 3_750_000  #: 5 MB as base64: https://platform.claude.com/docs/en/build-with-claude/vision
#: Pixels. OpenAI scales nothing down, and bills each patch: https://developers.openai.com/api/docs/guides/images-vision
#: A square of this size stays within the 5,000 tokens that a request reserves for a picture.
MAX_SIDE = 1920
ID_LENGTH = 12  #: hexadecimal digits
#: what providers take, by Pillow's names. Cameras write MPO, which is JPEG with further frames
_FORMATS = {"PNG": "PNG", "JPEG": "JPEG", "MPO": "JPEG", "GIF": "GIF", "WEBP": "WEBP"}


class PictureFile(NamedTuple):
    data: bytes
    media_type: str


class ShownPicture:
    """The bytes of a file, or an image of Pillow. It is only decoded if it is sent, since a list may have hundreds."""

    def __init__(self, source: Any) -> None:
        self._source = source

    @classmethod
    def of(cls, value: Any) -> ShownPicture | None:
        """Return the picture that a value is; None for any other value."""
        if isinstance(value, Picture):
            return cls(value.png)
        if _is_instance(value, "PIL.Image", "Image"):
            return cls(value)
        if _is_instance(value, "pydantic_ai.messages", "BinaryContent"):
            is_raster = value.is_image and "svg" not in value.media_type  # a model can read SVG as text
            return cls(value.data) if is_raster else None
        return None

    @cached_property
    def id(self) -> str:
        """A digest of its content. It stands for the picture in texts, so a replay notices another picture."""
        content = self._source
        if not isinstance(content, bytes):
            content = b""
            with suppress(Exception):  # Pillow reads a file only now, and each decoder has errors of its own
                image = self._source
                content = repr((image.mode, image.size, image.getpalette())).encode() + image.tobytes()
        return sha256(content).hexdigest()[:ID_LENGTH]

    @cached_property
    def file(self) -> PictureFile | None:
        """It in its own format, or as PNG if providers refuse that format. None if it is broken."""
        try:
            return _make_file(self._source)
        except Exception:  # as in `id`
            return None


def _is_instance(value: Any, module: str, name: str) -> bool:
    return isinstance(value, getattr(sys.modules.get(module), name, ()))


def _make_file(source: Any) -> PictureFile:
    from PIL import Image

    is_file = isinstance(source, bytes)
    image = Image.open(BytesIO(source)) if is_file else source
    image.load()  # a file that was cut off fails only here
    file_format = _FORMATS.get(image.format or "", "PNG")  # the content decides, since a media type may be wrong
    media_type = f"image/{file_format.lower()}"
    is_accepted = image.format == file_format and not getattr(image, "is_animated", False)
    side = min(max(image.size), MAX_SIDE)
    data = source if is_file and is_accepted and side == max(image.size) else _encode(image, file_format, side)
    while len(data) > MAX_BYTES:
        side = side * 3 // 4
        data = _encode(image, file_format, side)
    return PictureFile(data, media_type)


def _encode(image: Any, file_format: str, side: int) -> bytes:
    scaled = in_8_bits(image).copy()
    scaled.thumbnail((side, side))
    file = BytesIO()
    # EXIF says which way up a photo is.
    scaled.save(file, format=file_format, quality=90, exif=image.info.get("exif", b""))
    return file.getvalue()
