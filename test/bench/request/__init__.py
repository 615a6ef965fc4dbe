"""The cluster of the `request` benchmark: the Ollama example, its machines, and a stand-in for KEDA."""
