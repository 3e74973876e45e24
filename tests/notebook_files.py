"""Notebooks as the text of their files."""

import json


def notebook_text(cells: list[str], language: str = "python") -> str:
    """A text that begins with "# " is Markdown."""

    def cell(number, text):
        common = {"id": f"c{number}", "metadata": {}, "source": text.splitlines(keepends=True)}
        if text.startswith("# "):
            return {"cell_type": "markdown", **common}
        output = {"output_type": "stream", "name": "stdout", "text": [f"output {number}\n"]}
        return {"cell_type": "code", "execution_count": number, "outputs": [output], **common}

    metadata = {"kernelspec": {"name": language, "display_name": language, "language": language}}
    cells = [cell(number, text) for number, text in enumerate(cells, 1)]
    return json.dumps({"cells": cells, "metadata": metadata, "nbformat": 4, "nbformat_minor": 5}, indent=1) + "\n"
