"""Partial model of apps/v1 Deployment. It is rarely needed, so `homelab_api.core` does not import it."""

from typing import ClassVar

from pydantic import Field

from homelab_api.meta import KubeModel, KubeObject, ObjectMeta, ResourceInfo


class Container(KubeModel):
    """The image and command line of a container."""

    name: str = ""
    image: str = ""
    command: list[str] = Field(default_factory=list)
    args: list[str] = Field(default_factory=list)


class TemplatePodSpec(KubeModel):
    """The pod spec inside a pod template."""

    containers: list[Container] = Field(default_factory=list)


class Template(KubeModel):
    """A pod template."""

    metadata: ObjectMeta = Field(default_factory=ObjectMeta)
    spec: TemplatePodSpec = Field(default_factory=TemplatePodSpec)


class DeploymentSpec(KubeModel):
    """The spec of a Deployment."""

    replicas: int = 1
    template: Template = Field(default_factory=Template)


class Deployment(KubeObject):
    """An apps/v1 Deployment."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("apps", "v1", "Deployment", "deployments")

    spec: DeploymentSpec = Field(default_factory=DeploymentSpec)
