"""The formats of stored data, and the pure functions that convert each to the next. See docs/design/formats.md.

No other package knows an earlier format. The conversions use plain JSON and literal names instead of today's models,
so that their results stay the same when those models change.
"""
