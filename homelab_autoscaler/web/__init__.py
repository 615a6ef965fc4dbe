"""The web UI and its JSON API.

Start with `handlers`, which maps URLs to views. `server` and `auth` add access control and security headers. `source`
provides the data, and `visibility` restricts it for each user. `pages` and `api` build the responses, and `controls`
has the actions.
"""
