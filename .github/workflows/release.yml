name: Release

on:
  push:
    tags: ["[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container: swift:6.3.1-bookworm
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends make
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # The package takes its version and its dates from git.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: make package
      - name: Check that the programs are of the tag's release
        run: test "$(.build/release/flotilla --version)" = "${GITHUB_REF_NAME%.*}"
      - uses: actions/upload-artifact@v4
        with:
          name: debian-packages
          path: .build/packages/*.deb
          include-hidden-files: true
          if-no-files-found: error

  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker build -f ops/docker/Dockerfile -t "flotilla:$GITHUB_REF_NAME" .
      - name: Check that the programs are of the tag's release
        run: test "$(docker run --rm "flotilla:$GITHUB_REF_NAME" flotilla --version)" = "${GITHUB_REF_NAME%.*}"
      - run: docker save --output flotilla-image.tar "flotilla:$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: image
          path: flotilla-image.tar
          if-no-files-found: error
