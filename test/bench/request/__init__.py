"""The cluster of the `request` benchmark: the Ollama example and its machines."""
