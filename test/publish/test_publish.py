"""`make publish` with a real registry, Helm and cosign. Run with `make test-publish`."""

import base64
import json
import os
import runpy
import subprocess
import urllib.request
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml
from installed.cluster import ROOT

from homelab_autoscaler import package_version

pytestmark = [pytest.mark.image, pytest.mark.timeout(3600)]

MANIFEST_TYPES = (
    "application/vnd.oci.image.index.v1+json, application/vnd.docker.distribution.manifest.list.v2+json, "
    "application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json"
)
PLATFORM = os.environ.get("PLATFORM") or {"x86_64": "linux/amd64", "aarch64": "linux/arm64"}[os.uname().machine]
VERIFY_FLAGS = ("--insecure-ignore-tlog", "--allow-http-registry")


def run(*command, check=True):
    environment = os.environ | {"COSIGN_PASSWORD": "", "PLATFORM": PLATFORM}
    result = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    assert not check or result.returncode == 0, result.stdout + result.stderr
    return result


@dataclass(frozen=True)
class Published:
    registry: str
    folder: Path
    output: str

    def reference(self, name):
        return f"{self.registry}/{name}:{package_version()}"

    def get(self, resource):
        """Return the digest and the JSON content of a manifest or blob of the image."""
        host, _, path = self.registry.partition("/")
        url = f"http://{host}/v2/{path}/homelab-autoscaler/{resource}"
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(urllib.request.Request(url, headers={"Accept": MANIFEST_TYPES})) as response:
            return response.headers["Docker-Content-Digest"], json.load(response)


@pytest.fixture(scope="module")
def registry(tmp_path_factory):
    local_registry = runpy.run_path(str(ROOT / "hack/kind/registry.py"))["local_registry"]
    with local_registry("127.0.0.1", tmp_path_factory.mktemp("registry")) as host:
        yield f"{host}/lab"


def publish(registry, folder, *variables):
    output = run("make", "publish", f"REGISTRY={registry}", "INSECURE=1", f"DIST={folder}", *variables).stdout
    return Published(registry.lower(), folder, output)


@pytest.fixture(scope="module")
def signed(registry, tmp_path_factory):
    folder = tmp_path_factory.mktemp("signed")
    for name in ("cosign", "other"):
        run("cosign", "generate-key-pair", f"--output-key-prefix={folder / name}")
    return publish(registry, folder, f"SIGN={folder / 'cosign.key'}")


def test_printed_command_installs_the_pushed_image_without_a_key(registry, tmp_path):
    published = publish(f"{registry}/Unsigned", tmp_path)

    command = published.output.partition("Install with:")[2].partition("make[")[0]
    rendered = run(
        "sh", "-c", command.replace("helm install", "helm template --set clusterAutoscaler.enabled=true")
    ).stdout
    containers = {
        container["name"]: container["image"]
        for body in yaml.load_all(rendered[rendered.index("---") :], yaml.CSafeLoader)
        if body and body["kind"] == "Deployment"
        for container in body["spec"]["template"]["spec"]["containers"]
    }
    digest, _ = published.get(f"manifests/{package_version()}")
    assert containers["manager"] == f"{published.reference('homelab-autoscaler')}@{digest}"
    assert containers["cluster-autoscaler"].startswith("registry.k8s.io/")
    assert "@" not in containers["cluster-autoscaler"]
    assert f"/homelab-autoscaler@{digest}" in published.output


@pytest.mark.parametrize("name", ["homelab-autoscaler", "charts/homelab-autoscaler", "charts/homelab-pools"])
def test_signature_verifies_only_with_the_signing_key(signed, name):
    def verifies(key):
        command = ["cosign", "verify", f"--key={signed.folder / key}", *VERIFY_FLAGS, signed.reference(name)]
        return run(*command, check=False).returncode == 0

    assert (verifies("cosign.pub"), verifies("other.pub")) == (True, False)


def test_image_has_a_signed_sbom(signed):
    flags = [f"--key={signed.folder / 'cosign.pub'}", "--type=cyclonedx", *VERIFY_FLAGS]
    envelope = json.loads(run("cosign", "verify-attestation", *flags, signed.reference("homelab-autoscaler")).stdout)
    statement = json.loads(base64.b64decode(envelope["payload"]))
    digest, _ = signed.get(f"manifests/{package_version()}")
    assert f"sha256:{statement['subject'][0]['digest']['sha256']}" == digest
    assert "kubernetes" in {component["name"] for component in statement["predicate"]["components"]}


def test_tag_has_one_image_for_each_requested_platform(signed):
    digest, index = signed.get(f"manifests/{package_version()}")
    images = []
    # Docker pushes one platform without an index, and lists its attestations with the platform unknown/unknown.
    for entry in index.get("manifests", [{"digest": digest}]):
        _, manifest = signed.get(f"manifests/{entry['digest']}")
        _, config = signed.get(f"blobs/{manifest['config']['digest']}")
        assert entry.get("platform", config)["architecture"] == config["architecture"]
        images += [config] * (config["os"] != "unknown")
    assert ["{os}/{architecture}".format_map(image) for image in images] == PLATFORM.split(",")
    libraries = {image["rootfs"]["diff_ids"][1] for image in images}
    assert len(libraries) == len(images), "the build cache mixed up the platforms"


def test_failed_image_push_stops_before_a_chart_is_packaged(registry, tmp_path):
    result = run("make", "publish", f"REGISTRY={registry}/https", f"DIST={tmp_path}", check=False)
    assert result.returncode != 0
    assert "add INSECURE=1" in result.stderr
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("value", ["", "me", "http://registry.example", "registry.example/me:1.0"])
def test_invalid_registry_is_rejected_with_an_example(value):
    result = run("make", "publish", f"REGISTRY={value}", check=False)
    assert result.returncode != 0
    assert "make publish REGISTRY=registry.example/me" in result.stderr
