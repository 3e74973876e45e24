"""The server's side of an open screen: who is looking, what they may do, and when the screen is updated.

Notebooks and the dashboard share it. Begin with `workbench`, and with `user_session` for votes and other actions.
"""
