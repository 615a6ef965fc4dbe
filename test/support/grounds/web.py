"""JSON over HTTP, as the API server and a power endpoint speak it."""

import urllib3


class RefusedError(AssertionError):
    def __init__(self, asked: str, answer: urllib3.BaseHTTPResponse) -> None:
        super().__init__(f"{asked}: {answer.status} {answer.data.decode(errors='replace')}")
        self.status = answer.status


def ask(method: str, url: str, body: object = None) -> urllib3.BaseHTTPResponse:
    """Raises RefusedError for an answer that is no success."""
    headers = {"Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
    with urllib3.connection_from_url(url, timeout=90, retries=False) as server:
        answer = server.request(method, urllib3.util.parse_url(url).request_uri, json=body, headers=headers)
    if answer.status >= 300:
        raise RefusedError(f"{method} {url}", answer)
    return answer


def find(url: str) -> dict | None:
    """What is there; None for 404."""
    try:
        return ask("GET", url).json()
    except RefusedError as error:
        if error.status != 404:
            raise
        return None
