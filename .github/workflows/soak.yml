name: Soak

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    strategy:
      fail-fast: false
      matrix:
        options:
          - --part mutations
          - --part lifetime validators
          - --part deep --shard 1/3 --percent 10
          - --part deep --shard 2/3 --percent 10
          - --part deep --shard 3/3 --percent 10
    runs-on: ubuntu-latest
    container:
      image: node:26-bookworm
      # As in ci.yml. The tests of routers also make network namespaces, which takes privileges.
      options: --init --shm-size=2g --privileged
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: npm run soak -- ${{ matrix.options }}
        timeout-minutes: 340
        run: |
          export HOME=/root
          chown -R root:root .
          .ci/install sqlite3 iproute2 nftables nginx-light
          npm run soak -- ${{ matrix.options }}
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: results-${{ strategy.job-index }}
          path: |
            test-results/soak
            test-results/reports
