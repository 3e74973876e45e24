"""The process that leads a lab: its controller, and the handlers of the core's effects.

Begin with `controller`, and then read `effect_handlers`.
"""
