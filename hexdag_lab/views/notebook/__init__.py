"""What a lab shows in a notebook: the workbench as a widget, the outputs below cells, and the magics.

Begin with `widget`, and with `live_cells` for the outputs.
"""
