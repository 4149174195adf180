name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    # As root on Debian, the script installs all three browsers.
    container:
      image: node:26-bookworm
      # Tests kill processes, which an init must reap. Browsers need more shared memory.
      options: --init --shm-size=2g
    timeout-minutes: 80
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: The gate
        # The checkout and the runner's home belong to another user, which git and Firefox refuse.
        run: |
          export HOME=/root
          chown -R root:root .
          .ci/run
