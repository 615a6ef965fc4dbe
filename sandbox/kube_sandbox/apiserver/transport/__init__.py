"""The transports that deliver requests to the pipeline: an HTTP server and an in-process client."""
