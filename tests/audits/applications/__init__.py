"""The audit of `faultline app`: the parameters of one small application choose its bug, and thus its right verdict.

A *variant* is one choice of those parameters. Its *harm* is what a single fault can do to it, if anything.
"""
