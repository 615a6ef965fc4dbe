"""A small JSON-over-HTTP client for the API server and the power endpoint."""

import urllib3


class HttpStatusError(AssertionError):
    def __init__(self, request_line: str, response: urllib3.BaseHTTPResponse) -> None:
        super().__init__(f"{request_line}: {response.status} {response.data.decode(errors='replace')}")
        self.status = response.status


def http_request(method: str, url: str, body: object = None) -> urllib3.BaseHTTPResponse:
    """Send a request and return the response.

    Raises:
        HttpStatusError: The status is 300 or higher.
    """
    headers = {"Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
    with urllib3.connection_from_url(url, timeout=90, retries=False) as server:
        response = server.request(method, urllib3.util.parse_url(url).request_uri, json=body, headers=headers)
    if response.status >= 300:
        raise HttpStatusError(f"{method} {url}", response)
    return response


def get_json(url: str) -> dict | None:
    """Return the JSON at a URL, or None for a 404."""
    try:
        return http_request("GET", url).json()
    except HttpStatusError as error:
        if error.status != 404:
            raise
        return None
