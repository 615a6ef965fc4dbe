"""The work queue of a controller, with priorities, delays and per-key exponential backoff."""

from homelab_autoscaler.runtime.queue.metrics import QueueMetrics, WorkqueueMetrics
from homelab_autoscaler.runtime.queue.priority_queue import PriorityQueue, QueueShutDown
from homelab_autoscaler.runtime.queue.rate_limiter import ExponentialLimiter

__all__ = ["ExponentialLimiter", "PriorityQueue", "QueueMetrics", "QueueShutDown", "WorkqueueMetrics"]
