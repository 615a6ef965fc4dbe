"""The addresses of the documentation and the Helm chart, for use in messages.

hack/generate_release.py sets both constants from pyproject.toml.
"""

from typing import Final

DOCS_SITE: Final = ""
"""The URL of the documentation site with a trailing slash, or "" if there is no site."""
CHART: Final = "charts/homelab-autoscaler"
"""The arguments that select the operator's chart in a Helm command."""


def docs_link(page: str, site: str = DOCS_SITE) -> str:
    """Return the URL of a page such as `guides/storage.md#longhorn`. Without a site, return its repository path."""
    return site + page.replace(".md", ".html") if site else f"docs/{page}"
