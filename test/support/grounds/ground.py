"""All that the stories know of where they are told. Every ground describes itself by the same variables."""

from collections.abc import Mapping
from typing import Annotated, Literal, Self

from pydantic import BaseModel, ConfigDict, DirectoryPath, Field, FilePath, PositiveFloat, ValidationError

POWER_URL = "E2E_POWER_URL"
"""Without it KUBECONFIG is not looked at: nobody's cluster is used by accident."""

_Url = Annotated[str, Field(pattern=r"^https?://\S+[^/]$")]
_Text = Annotated[str, Field(min_length=1)]


class Ground(BaseModel):
    """Each field is the variable E2E_<FIELD>; docs/e2e.md says what they mean."""

    model_config = ConfigDict(frozen=True, extra="forbid", alias_generator=lambda name: f"E2E_{name.upper()}")

    kubeconfig: _Text = Field(alias="KUBECONFIG")
    power_url: _Url
    power_url_in_cluster: _Url | None = None
    image: _Text
    upgrade_image: _Text | None = None
    autoscaler_image: _Text | None = None
    install: Literal["helm", "kustomize"] = "helm"
    values: FilePath | None = None
    component: DirectoryPath | None = None
    kill_command: _Text | None = None
    exec_command: _Text | None = None
    logs: DirectoryPath | None = None
    patience: PositiveFloat = 600

    @classmethod
    def of(cls, environment: Mapping[str, str]) -> Self:
        """Raises ValueError, which names every variable that is missing, unknown or makes no sense."""
        ours = {name: value for name, value in environment.items() if name.startswith("E2E_") or name == "KUBECONFIG"}
        try:
            return cls.model_validate(ours)
        except ValidationError as error:
            faults = (f'{item["loc"][0]}="{ours.get(item["loc"][0], "")}": {item["msg"]}' for item in error.errors())
            raise ValueError(f"{'; '.join(faults)}. docs/e2e.md lists the variables") from None
