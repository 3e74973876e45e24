"""Starts a question, and reads what a scripted analyst has been sent."""

from io import BytesIO

import hexdag_lab as hx
from tests.agents.llm.computing.kit import sales_of


def ask(lab, **inputs):
    """Start a run whose goal becomes the task `answer`. Its `sales` have six units."""
    return lab.start(goal="How many units?", inputs={"sales": sales_of(1, 2, 3), **inputs})


def chart():
    from PIL import Image

    file = BytesIO()
    Image.new("RGB", (4, 4)).save(file, "PNG")
    return hx.Picture(file.getvalue())


def images_in(request):
    contents = (message["content"] for message in request.body["messages"])
    return sum(part["type"] == "image_url" for content in contents if isinstance(content, list) for part in content)


def latest(request, role):
    """The content of the last message with a role."""
    return [message["content"] for message in request.body["messages"] if message["role"] == role][-1]
