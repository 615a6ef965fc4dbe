"""The admission chain. As in kube-apiserver, ValidatingAdmissionPolicies run first and webhooks second."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.handlers.context import AdmissionPlugin, ApiCall


class AdmissionChain:
    """Runs admission plugins in order and stops at the first denial."""

    def __init__(self, *plugins: AdmissionPlugin) -> None:
        self._plugins = plugins

    def handles(self, call: ApiCall, operation: str, subresource: str) -> bool:
        """Return whether any plugin may need to review the request. `operation` is as in `review`."""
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

        Args:
            call: The request.
            operation: "CREATE", "UPDATE", "DELETE" or "CONNECT".
            new: The object to admit, or None for a DELETE.
            old: The stored object for an UPDATE or DELETE, otherwise None.
            options: The `options` of the AdmissionRequest, such as CreateOptions.
            name: The name of the object.
            dry_run: Whether the request has `dryRun` set, so that nothing will be stored.

        Raises:
            ApiStatusError: The first denial.
        """
        for plugin in self._plugins:
            if plugin.handles(call, operation, call.target.subresource):
                await plugin.review(call, operation, new, old, options, name=name, dry_run=dry_run)
