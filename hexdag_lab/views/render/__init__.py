"""Draws the data of `views.model` without a live page: for a terminal, as SVG, or as one HTML file.

Begin with `terminal` or `report`.
"""
