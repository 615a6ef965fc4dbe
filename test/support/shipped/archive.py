"""An image's tarball, as `make image-archive` writes it."""

import json
import tarfile
import zlib


class Archive:
    """Its `names`, its `config`, and its layers from the bottom up: their `digests`, and in `layers` path to entry."""

    def __init__(self, path):
        self.path = path
        with tarfile.open(path) as image:
            (manifest,) = json.load(image.extractfile("manifest.json"))
            self.description = json.load(image.extractfile(manifest["Config"]))
        self.names, self._members = manifest["RepoTags"], manifest["Layers"]
        self.config, self.digests = self.description["config"], self.description["rootfs"]["diff_ids"]
        self.layers = [{entry.name: entry for entry in layer if not entry.isdir()} for layer in self._opened()]

    def _opened(self):
        with tarfile.open(self.path) as image:
            for member in self._members:
                with tarfile.open(fileobj=image.extractfile(member)) as layer:
                    yield layer

    def contents(self):
        """Each layer as a tar file that is not compressed."""
        for layer in self._opened():
            layer.fileobj.seek(0)
            yield layer.fileobj.read()

    def megabytes(self):
        """Of each layer: plain, and compressed as by gzip."""
        return [(len(content) / 1e6, len(zlib.compress(content)) / 1e6) for content in self.contents()]
