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
        include:
          - { node: 20, options: --part mutations }
          - { node: 20, options: --part lifetime validators }
          - { node: 20, options: --part deep --shard 1/3 --percent 10 }
          - { node: 20, options: --part deep --shard 2/3 --percent 10 }
          - { node: 20, options: --part deep --shard 3/3 --percent 10 }
          - { node: 22, options: --part node22 }
          - { node: 24, options: --part node24 }
          # The image of Node 20 cannot install these two, and skips their cases.
          - { node: 22, options: --part deep --file node/package/runtimes }
          - { node: 24, options: --part deep --file node/package/runtimes }
    runs-on: ubuntu-latest
    container:
      image: node:${{ matrix.node }}-bookworm
      # As in ci.yml. The tests of routers also make network namespaces, which takes privileges.
      options: --init --shm-size=2g --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: npm run soak -- ${{ matrix.options }}
        timeout-minutes: 340
        run: |
          export HOME=/root
          chown -R root:root .
          .ci/install sqlite3 iproute2 nftables nginx-light
          npm run soak -- ${{ matrix.options }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: results-${{ strategy.job-index }}
          path: |
            test-results/soak
            test-results/reports
