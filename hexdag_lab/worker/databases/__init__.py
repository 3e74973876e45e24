"""Databases as inputs. `database.Database` is what code gets; behind it stands one class for each kind.

A database in a file is opened where the code runs, which for an agent is the sandbox. A server needs a password, so
its queries go to the process that has its engine; `server` shows the way.
"""
