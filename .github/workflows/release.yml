name: Release

on:
  push:
    tags: ["[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  package:
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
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
      - name: Check that the version matches the tag
        run: test "$(dpkg-deb --field .build/packages/flotilla_*.deb Version)" = "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with:
          name: debian-packages-${{ matrix.architecture }}
          path: .build/packages/*.deb
          include-hidden-files: true
          if-no-files-found: error

  image:
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: >-
          docker build -f ops/docker/Dockerfile -t "flotilla:$GITHUB_REF_NAME"
          --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          --label "org.opencontainers.image.version=$GITHUB_REF_NAME" .
      - name: Check that the version matches the tag
        run: test "$(docker run --rm "flotilla:$GITHUB_REF_NAME" flotilla --version)" = "$GITHUB_REF_NAME"
      - run: docker save --output flotilla-image-${{ matrix.architecture }}.tar "flotilla:$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with:
          name: image-${{ matrix.architecture }}
          path: flotilla-image-*.tar
          if-no-files-found: error

  # Only this job has write permissions, and it runs no code from the repository or its dependencies.
  publish:
    needs: [package, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
      - name: Push the image
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}:$GITHUB_REF_NAME
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for architecture in amd64 arm64; do
            docker load --input "flotilla-image-$architecture.tar"
            docker tag "flotilla:$GITHUB_REF_NAME" "$image-$architecture"
            docker push "$image-$architecture"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
          echo "IMAGE=$image" >>"$GITHUB_ENV"
      - name: Create the release with the packages
        run: |
          sha256sum -- *.deb >SHA256SUMS
          changelog=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md
          gh release create "$GITHUB_REF_NAME" ./*.deb SHA256SUMS --verify-tag --title "Flotilla $GITHUB_REF_NAME" \
            --notes "Read the [changelog]($changelog) before you upgrade. The container image is $IMAGE."
