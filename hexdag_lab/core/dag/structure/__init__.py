"""What a `Dag` is made of: its entries, levels and waves, and the edits that keep them consistent.

Other packages use these through `Dag`. Begin with `entry`, and then read `edit`.
"""
