"""The actions of the web UI and its JSON API.

Start with `table`, which defines each action once. `runner` authorizes, performs and records an action. `menus` and
`forms` present the table as HTML, and `json_api` as JSON.
"""
