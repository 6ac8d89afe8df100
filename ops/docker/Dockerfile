# The image of Flotilla: the node, the command line, the archiver, the exporter, and the gateways for etcd and SQS clients.
#
#   docker build -f ops/docker/Dockerfile -t flotilla .
#
# The build needs BuildKit, which is the default since Docker 23. With older releases, set DOCKER_BUILDKIT=1.
# prebuilt.Dockerfile makes the same image of binaries that were compiled outside.
ARG BUILD_IMAGE=swift:6.3.1-bookworm
ARG RUNTIME_IMAGE=debian:bookworm-slim

# Everything of the final image but the binaries. The packages are fetched only where the runtime image lacks them.
FROM ${RUNTIME_IMAGE} AS runtime
RUN packages="libstdc++6 libsqlite3-0 zlib1g ca-certificates"; \
    dpkg-query -W $packages >/dev/null 2>&1 \
    || { apt-get update && apt-get install -y --no-install-recommends $packages && rm -rf /var/lib/apt/lists/*; }
# Volumes and security contexts name these numbers: they stay. A new volume belongs to the owner of the directory under it.
# In /srv/certs the service `certs` of docker-compose.yml has the volumes that it fills.
RUN groupadd --gid 7400 flotilla \
    && useradd --uid 7400 --gid 7400 --no-log-init --no-create-home --home-dir /var/lib/flotilla \
       --shell /usr/sbin/nologin flotilla \
    && install -d -o 7400 -g 7400 -m 0750 /var/lib/flotilla \
    && install -d -o 7400 -g 7400 -m 0755 /etc/flotilla/certs \
    && for name in n1 n2 n3 archiver exporter etcd sqs ops ca; do install -d -o 7400 -g 7400 -m 0755 "/srv/certs/$name"; done
COPY ops/docker/http-ok /usr/local/bin/
WORKDIR /var/lib/flotilla
VOLUME /var/lib/flotilla
USER 7400:7400
# 7401 nodes, 9464 the exporter, 9465 the archiver, 2379 and 9466 the etcd gateway, 9324 and 9467 the SQS gateway
EXPOSE 7401 9464 9465 2379 9466 9324 9467
CMD ["flotilla-node"]

FROM ${BUILD_IMAGE} AS build
RUN packages="binutils libsqlite3-dev zlib1g-dev"; \
    dpkg -s $packages >/dev/null 2>&1 \
    || { apt-get update && apt-get install -y --no-install-recommends $packages && rm -rf /var/lib/apt/lists/*; }
WORKDIR /src
COPY . .
# The cache keeps the compiled modules for the next build. Without deterministic hashing, SwiftPM would pass the traits of
# a package in a different order, and compile the package again. The programs are stripped, so debug information is omitted.
RUN --mount=type=cache,id=flotilla-build,target=/src/.build,sharing=locked \
    SWIFT_DETERMINISTIC_HASHING=1 \
    FLOTILLA_TARGETS=FlotillaCommand,FlotillaNodeCommand,FlotillaArchiverCommand,FlotillaExporterCommand,FlotillaEtcdCommand,FlotillaSQSCommand \
    swift build -c release --build-system native --static-swift-stdlib -debug-info-format none \
    && cd .build/release \
    && install -s -m 0755 -D -t /out flotilla flotilla-node flotilla-archiver flotilla-exporter flotilla-etcd flotilla-sqs

FROM runtime AS flotilla
COPY --from=build /out/ /usr/local/bin/
