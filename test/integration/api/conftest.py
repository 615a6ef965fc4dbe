import pytest


@pytest.fixture
def api(admin, installed_crds):
    return admin


@pytest.fixture
def base_path(namespace):
    """Return the API path of the project's group in the test namespace."""
    return f"/apis/infra.homecluster.dev/v2alpha1/namespaces/{namespace}"


@pytest.fixture
def collection_path(namespace):
    """Return a function that gives the collection path of a kind in the test namespace."""

    def path(kind):
        info = kind.resource
        return f"/apis/{info.api_version}/namespaces/{namespace}/{info.plural}"

    return path
