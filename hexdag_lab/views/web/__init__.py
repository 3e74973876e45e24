"""The dashboard's web server: its pages, its JSON API, and signing in.

Begin with `dashboard`. `access` identifies the user.
"""
