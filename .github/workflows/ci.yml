name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * *"

permissions:
  contents: read

jobs:
  linux:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: ${{ github.event_name == 'schedule' && 240 || 90 }}
    container:
      image: swift:6.3.1-bookworm
      # Tests mount small disks and make networks of their own. They also need an init that collects orphans.
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends make
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - if: github.event_name != 'schedule'
        run: .ci/run
      - if: github.event_name == 'schedule'
        run: make test-all

  plain-swiftpm:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: swift:6.3.1-bookworm
      options: --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends libsqlite3-dev python3 zlib1g-dev
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: swift build
      - run: swift test

  oldest-swift:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: swift:6.2-bookworm
      options: --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends make
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: make demo
      - run: make test

  newest-swift:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: swift:bookworm
      options: --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends make
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: make test
      - run: make programs

  macos:
    runs-on: macos-15
    timeout-minutes: 90
    steps:
      # The runner's default Xcode has a Swift release older than 6.2.
      - run: sudo xcode-select --switch "$(printf '%s\n' /Applications/Xcode_26*.app | tail -n 1)"
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # Use only the programs that come with macOS, and not those of Homebrew.
      - run: PATH=/usr/bin:/bin:/usr/sbin:/sbin make demo
      - run: PATH=/usr/bin:/bin:/usr/sbin:/sbin make test
