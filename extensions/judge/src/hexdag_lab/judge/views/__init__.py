"""The screens of a file: its report, its study, its history and its page in the dashboard.

The folders are those of `hexdag_lab.views`, which has the types of the messages and the front end. Begin with
`screens`.
"""
