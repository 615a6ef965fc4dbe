"""appsv1 Deployment, as far as it says what is run. The package does not import it: few managers need it."""

from __future__ import annotations

from typing import ClassVar

from pydantic import Field

from homelab_api.meta import KubeModel, KubeObject, ResourceInfo


class Container(KubeModel):
    """What a container is started with."""

    name: str = ""
    image: str = ""
    command: list[str] = Field(default_factory=list)
    args: list[str] = Field(default_factory=list)


class TemplateSpec(KubeModel):
    """The containers of a pod template."""

    containers: list[Container] = Field(default_factory=list)


class Template(KubeModel):
    """A pod template."""

    spec: TemplateSpec = Field(default_factory=TemplateSpec)


class DeploymentSpec(KubeModel):
    """What a Deployment runs."""

    template: Template = Field(default_factory=Template)


class Deployment(KubeObject):
    """appsv1 Deployment."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("apps", "v1", "Deployment", "deployments")

    spec: DeploymentSpec = Field(default_factory=DeploymentSpec)
