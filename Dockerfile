# The image for the operator, its Jobs and the agent. Build it with `make image`; see docs/guides/image.md.
# Its three layers are ordered by how often they change: the system with Python, the libraries, and the operator.
#
# To pin the base image, pass its digest: --build-arg BASE=python:3.14-slim@sha256:DIGEST
ARG BASE=python:3.14-slim

# Not part of the image. hack/image/build.py builds this stage first to detect a missing emulator.
FROM ${BASE} AS platform-check
RUN echo "machine=$(uname -m)"

# Each stage names its platform. Otherwise Buildah uses that of the previous stage, or of the last pulled base image.
FROM --platform=${TARGETPLATFORM} ${BASE} AS system
COPY hack/image/prune.py /
RUN python3 -B /prune.py system && rm /prune.py

# The optional secrets contain the host's pip configuration. They are mounted for one step and stored in no layer.
FROM --platform=${TARGETPLATFORM} ${BASE} AS libraries
ENV PIP_NO_CACHE_DIR=1 PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_CONFIG_FILE=/run/secrets/pip.conf
COPY requirements/runtime.lock /
RUN --mount=type=secret,id=pip.conf --mount=type=secret,id=cert --mount=type=secret,id=client-cert \
    python3 -m venv --without-pip /venv \
 && python3 -m pip --python /venv install --no-compile --require-hashes --only-binary :all: -r /runtime.lock

# Bytecode and the wheel are the same on every CPU architecture, so this stage avoids the slow emulation.
FROM --platform=${BUILDPLATFORM} ${BASE} AS build
WORKDIR /src
ENV PIP_NO_CACHE_DIR=1 PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_CONFIG_FILE=/run/secrets/pip.conf
COPY requirements/build.lock ./
RUN --mount=type=secret,id=pip.conf --mount=type=secret,id=cert --mount=type=secret,id=client-cert \
    python3 -m venv --without-pip /tools \
 && python3 -m pip --python /tools install --no-compile --require-hashes --only-binary :all: -r build.lock
COPY --from=libraries /venv /venv
COPY hack/image/prune.py ./
RUN /venv/bin/python -B prune.py libraries

COPY pyproject.toml README.md LICENSE ./
COPY api api
COPY homelab_autoscaler homelab_autoscaler
# Install into /program and leave /venv unchanged, so that the libraries layer stays the same.
RUN export PYTHONPYCACHEPREFIX=/tmp/bytecode \
 && find api homelab_autoscaler ! -type d ! -name '*.*' ! -name homelab-activity-check -delete \
 && /tools/bin/hatchling build --target wheel --directory /wheels \
 && python3 -m pip --python /venv install --no-compile --no-deps --no-index --no-warn-script-location \
      --root /program /wheels/*.whl \
 && PYTHONPATH=$(echo /program/venv/lib/*/site-packages) /tools/bin/cyclonedx-py environment /venv \
      --pyproject pyproject.toml --output-reproducible --output-file /program/venv/sbom.cdx.json \
 && python3 -E -m compileall -q --invalidation-mode unchecked-hash -s /program -p / /program/venv/lib

FROM --platform=${TARGETPLATFORM} ${BASE} AS tested
COPY --from=build /venv /venv
COPY --from=build /program /program
RUN PYTHONPATH=$(echo /program/venv/lib/*/site-packages) /venv/bin/python -B /program/venv/bin/homelab-autoscaler version

# Start from scratch, because files deleted from the base image would remain in its layers.
FROM scratch
COPY --from=system / /
COPY --from=build /venv /venv
COPY --from=tested /program/venv /venv
ARG BASE
ARG VERSION
ARG REVISION
ARG CREATED
ARG SOURCE
LABEL org.opencontainers.image.title="homelab-autoscaler" \
      org.opencontainers.image.description="Powers physical machines on and off for Cluster Autoscaler" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}" \
      org.opencontainers.image.created="${CREATED}" \
      org.opencontainers.image.source="${SOURCE}" \
      org.opencontainers.image.base.name="${BASE}"
# The kubelet can verify runAsNonRoot only for a numeric user.
USER 65532:65532
ENV PATH=/venv/bin:/usr/local/bin:/usr/bin:/bin LANG=C.UTF-8 PYTHONUNBUFFERED=1 PYTHONDONTWRITEBYTECODE=1
# Metrics, health probes, web UI, webhook, and gRPC for Cluster Autoscaler.
EXPOSE 8080 8081 8443 9443 50051
ENTRYPOINT ["homelab-autoscaler"]
CMD ["manager"]
