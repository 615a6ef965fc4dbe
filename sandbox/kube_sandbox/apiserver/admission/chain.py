"""The admission chain. As in kube-apiserver, ValidatingAdmissionPolicies run first and webhooks second."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.handlers.context import AdmissionPlugin, ApiCall


class AdmissionChain:
    """Runs admission plugins in order and stops at the first denial."""

    def __init__(self, *plugins: AdmissionPlugin) -> None:
        self._plugins = plugins

    def handles(self, call: ApiCall, operation: str, subresource: str) -> bool:
        """Return whether any plugin handles the request."""
        return any(plugin.handles(call, operation, subresource) for plugin in self._plugins)

    async def review(
        self,
        call: ApiCall,
        operation: str,
        new: JsonObject | None,
        old: JsonObject | None,
        options: JsonObject,
        *,
        name: str,
        dry_run: bool,
    ) -> None:
        """Run each plugin that handles the request.

        Raises:
            ApiStatusError: The first denial.
        """
        for plugin in self._plugins:
            if plugin.handles(call, operation, call.target.subresource):
                await plugin.review(call, operation, new, old, options, name=name, dry_run=dry_run)
