"""The work queue of a controller, with priorities, delays and per-key exponential backoff."""

from homelab_autoscaler.runtime.queue.metrics import QueueMetrics, WorkqueueMetrics
from homelab_autoscaler.runtime.queue.priority_queue import ExponentialLimiter, PriorityQueue, QueueShutDown

__all__ = ["ExponentialLimiter", "PriorityQueue", "QueueMetrics", "QueueShutDown", "WorkqueueMetrics"]
