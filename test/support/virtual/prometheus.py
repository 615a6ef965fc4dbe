"""Replaces a `PrometheusServer` on virtual time."""


class FakePrometheus:
    """Answers the query `time()` from the clock, and any other query with `result`."""

    def __init__(self, clock):
        self._clock = clock
        self.result = 0.0
        self.query_count = 0

    def read(self, spec):
        self.query_count += 1
        return self._clock.now().timestamp() if spec.query == "time()" else self.result
