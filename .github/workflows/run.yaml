name: run
on:
  workflow_call:
    inputs:
      shard:
        description: A shard of all jobs, such as 3/8. Without one, the core and a part of the queue run.
        type: string
        default: ""
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.shard && 150 || 60 }}
    # As root on Debian 12, .ci/run installs the servers that it needs. The image has Node, Git and a C compiler.
    container:
      image: node:20-bookworm
      # Drills leave orphans to be reaped, Chromium needs shared memory, and the step hosts creates namespaces.
      options: --init --shm-size 1g ${{ inputs.shard && '--privileged' || '' }}
    env:
      XDG_CACHE_HOME: /var/cache/gate
      GOMODCACHE: /var/cache/gate/modules
      # A shard resumes only its own earlier attempts, so each night and each release runs every job.
      LEDGER: ledger-${{ inputs.shard && format('{0}-{1}', github.run_id, inputs.shard) || 'gate' }}
    steps:
      - name: Prepare the container
        run: |
          apt-get update --quiet
          apt-get install --yes --quiet --no-install-recommends procps python3-venv zstd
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
            /var/cache/gate/holdfast/lint-*
            /var/cache/gate/modules
            /var/cache/gate/holdfast/conda
            /var/cache/gate/holdfast/kafka-*
            /var/cache/gate/holdfast/python-*
          key: builds-${{ inputs.shard && 'all' || 'gate' }}-${{ steps.week.outputs.number }}-${{ hashFiles('go.sum', '.ci/tools') }}
          restore-keys: builds-gate-
      # The ledger changes with each run, also with a failed one, so it has a small cache of its own.
      - uses: actions/cache/restore@v4
        with:
          path: /var/cache/gate/holdfast/ledger
          key: ${{ env.LEDGER }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: ${{ env.LEDGER }}-
      - run: .ci/run ${SHARD:+all "$SHARD"}
        env:
          SHARD: ${{ inputs.shard }}
          CI_BASE: ${{ github.event.pull_request.base.sha }}
      - uses: actions/cache/save@v4
        if: ${{ always() }}
        with:
          path: /var/cache/gate/holdfast/ledger
          key: ${{ env.LEDGER }}-${{ github.run_id }}-${{ github.run_attempt }}
