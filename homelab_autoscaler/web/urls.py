"""The URL paths that several modules of the web UI refer to."""

from typing import Final

DASHBOARD: Final = "/dashboard"
"""The start page. A user who may `get` this nonResourceURL can read all namespaces in the web UI."""
API: Final = "/api/v1"
STATIC: Final = f"{DASHBOARD}/static/{{name}}"
"""The route of the static files, which need no authentication."""
SIGN_IN: Final = f"{DASHBOARD}/sign-in"
SIGN_OUT: Final = f"{DASHBOARD}/sign-out"
