name: gate
on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 3 * * *" # Shares get their turns, and vulnerabilities become known, even without commits.
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: gate-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  vulnerabilities:
    uses: ./.github/workflows/vulnerabilities.yaml
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # As root on Debian 12, .ci/run installs the servers that it needs. The image has Node, Git and a C compiler.
    container:
      image: node:20-bookworm
      options: --init --shm-size 1g # Drills leave orphans to be reaped, and Chromium needs shared memory.
    env:
      XDG_CACHE_HOME: /var/cache/gate
      GOMODCACHE: /var/cache/gate/modules
    steps:
      - name: Prepare the container
        run: |
          apt-get update --quiet
          apt-get install --yes --quiet --no-install-recommends python3-venv zstd
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # Linters and upgrade tests need earlier releases.
          persist-credentials: false
      - uses: actions/setup-go@v5
        with: {go-version: "1.26", check-latest: true, cache: false}
      - uses: mamba-org/setup-micromamba@v2
        with: {init-shell: none}
      - id: week
        run: date +number=%G-%V >>"$GITHUB_OUTPUT"
      - name: Cache builds, modules and tools
        uses: actions/cache@v4
        with:
          path: |
            /var/cache/gate/go-build
            /var/cache/gate/golangci-lint
            /var/cache/gate/modules
            /var/cache/gate/holdfast/conda
            /var/cache/gate/holdfast/kafka-*
            /var/cache/gate/holdfast/python-*
          key: builds-${{ steps.week.outputs.number }}-${{ hashFiles('go.sum', '.ci/tools') }}
          restore-keys: builds-
      # The history changes with each run, also with a failed one, so it has a small cache of its own.
      - uses: actions/cache/restore@v4
        with:
          path: /var/cache/gate/holdfast/history
          key: history-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: history-
      - run: .ci/run
        env:
          CI_BASE: ${{ github.event.pull_request.base.sha }}
      - uses: actions/cache/save@v4
        if: ${{ !cancelled() }}
        with:
          path: /var/cache/gate/holdfast/history
          key: history-${{ github.run_id }}-${{ github.run_attempt }}
