"""Policies: the rules that decide a vote.

Begin with `weights`, which has the majorities. A policy's `evaluate` is pure and uses exact fractions. It must handle a
vote without voters, one in which all abstain, and weights of 0.
"""
