"""The terms of a study, its subject and its plan, and the rules that review its proposal.

A study lets agents try changes within limits that a person has approved once. Begin with `terms`.
`core.machine.studies` has the decisions.
"""
