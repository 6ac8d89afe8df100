# The image of Flotilla from binaries compiled outside, with Swift's libraries linked in. DIR holds the six programs in bin/.
#
#   docker build -f ops/docker/Dockerfile -t flotilla-runtime --target runtime .
#   docker build -f ops/docker/prebuilt.Dockerfile -t flotilla DIR
ARG BASE_IMAGE=flotilla-runtime
FROM ${BASE_IMAGE}
COPY bin/flotilla bin/flotilla-node bin/flotilla-archiver bin/flotilla-exporter bin/flotilla-etcd bin/flotilla-sqs /usr/local/bin/
