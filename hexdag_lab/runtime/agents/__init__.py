"""Calls agents when a run needs their ballots or answers, and notifies people.

Begin with `agent_runner` for agents, and with `notifier` for people.
"""
