name: run
on:
  workflow_call:
    inputs:
      run:
        description: The arguments of .ci/run, such as "all" or "long 3/8". Without any, this is a plain run.
        type: string
        default: ""
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.run && 360 || 120 }}
    # As root on Debian 12, .ci/run installs the servers that it needs. The image has Node, Git and a C compiler.
    container:
      image: node:20-bookworm
      # Drills leave orphans to be reaped, Chromium needs shared memory, and the step hosts creates namespaces.
      options: --init --shm-size 1g ${{ inputs.run && '--privileged' || '' }}
    env:
      XDG_CACHE_HOME: /var/cache/gate
      GOMODCACHE: /var/cache/gate/modules
    steps:
      - name: Prepare the container
        run: |
          apt-get update --quiet
          apt-get install --yes --quiet --no-install-recommends procps python3-venv zstd
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # Linters and upgrade tests need the history.
          persist-credentials: false
      - uses: actions/setup-go@v6
        with: {go-version: "1.26", check-latest: true, cache: false}
      - uses: mamba-org/setup-micromamba@v3
        with: {init-shell: none}
      - id: week
        run: date +number=%G-%V >>"$GITHUB_OUTPUT"
      - name: Cache builds, modules and tools
        uses: actions/cache@v5
        with:
          path: |
            /var/cache/gate/go-build
            /var/cache/gate/holdfast/lint-*
            /var/cache/gate/modules
            /var/cache/gate/holdfast/conda
            /var/cache/gate/holdfast/kafka-*
            /var/cache/gate/holdfast/python-*
          key: builds-${{ inputs.run && 'all' || 'gate' }}-${{ steps.week.outputs.number }}-${{ hashFiles('go.sum', '.ci/tools') }}
          restore-keys: builds-gate-
      - run: .ci/run $RUN
        env:
          RUN: ${{ inputs.run }}
          # An unchanged tree would otherwise try the same seeds every night. A run takes consecutive ones, hence the zeros.
          CI_SEED: ${{ github.event_name == 'schedule' && format('{0}000000', github.run_number) || '' }}
