name: CI
on: [push, pull_request]
permissions: { contents: read }
concurrency: { group: "${{ github.workflow }}-${{ github.ref }}", cancel-in-progress: true }

jobs:
  linux:
    runs-on: ubuntu-latest
    # The tests compare Polder with Debian 12's programs, and create network namespaces and mounts.
    container: { image: "node:26.15-bookworm", options: --privileged --init }
    timeout-minutes: 95
    steps:
      - uses: actions/checkout@v4
        with: { fetch-depth: 0 }
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: bash .ci/run

  macos:
    runs-on: macos-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: "^26.15", cache: npm }
      - run: npm ci
      - run: npm test

  # The long tests stay out, because they need signals, file modes and etcd's programs. The tour starts members as processes and kills them.
  windows:
    runs-on: windows-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: "^26.15", cache: npm }
      - run: npm ci
      - run: npm test
      - run: npm start -- --exit
