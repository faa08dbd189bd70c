name: long
on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  # It has the steps that have no long form.
  all:
    uses: ./.github/workflows/all.yaml
  shard:
    strategy:
      fail-fast: false
      matrix:
        shard: [1/8, 2/8, 3/8, 4/8, 5/8, 6/8, 7/8, 8/8]
    uses: ./.github/workflows/run.yaml
    with:
      run: long ${{ matrix.shard }}
