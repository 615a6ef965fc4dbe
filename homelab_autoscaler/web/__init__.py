"""The read-only web UI and its JSON API.

Start with `routes`, which maps URLs to views. `server` adds access control and security headers, `source` provides the
data, and `pages` and `api` build the responses.
"""
