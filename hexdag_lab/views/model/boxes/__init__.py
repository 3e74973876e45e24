"""A graph as boxes in waves: one model for the live graph, a review, a version diff and the static picture.

Begin with `pictures.py`. It collects the nodes to draw in a `Drawing`, which `grouping.py` turns into the
`GraphPicture` of `data.py`. A picture has no pixels: static/graph places it in a page, and `render/svg.py` in an SVG.
"""
