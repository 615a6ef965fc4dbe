"""Partial models of built-in Kubernetes kinds, with only the fields that this project uses.

Use them to read and create objects. Always modify a built-in object with a patch, because a full update would drop the
fields that the model does not know.
"""

from homelab_api.core.batch import Job, JobCondition, JobSpec, JobStatus
from homelab_api.core.config_map import ConfigMap
from homelab_api.core.coordination import Lease, LeaseSpec
from homelab_api.core.namespace import Namespace
from homelab_api.core.node import CoreNode, NodeCondition, NodeInfo, NodeSpec, NodeStatus, Taint
from homelab_api.core.pod import Pod, PodSpec, PodStatus
from homelab_api.core.secret import Secret
from homelab_api.core.storage import CSINode, PersistentVolume, PersistentVolumeClaim, StorageClass, VolumeAttachment

__all__ = [
    "CSINode",
    "ConfigMap",
    "CoreNode",
    "Job",
    "JobCondition",
    "JobSpec",
    "JobStatus",
    "Lease",
    "LeaseSpec",
    "Namespace",
    "NodeCondition",
    "NodeInfo",
    "NodeSpec",
    "NodeStatus",
    "PersistentVolume",
    "PersistentVolumeClaim",
    "Pod",
    "PodSpec",
    "PodStatus",
    "Secret",
    "StorageClass",
    "Taint",
    "VolumeAttachment",
]
