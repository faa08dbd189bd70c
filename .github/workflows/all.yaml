name: all
on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  vulnerabilities:
    uses: ./.github/workflows/vulnerabilities.yaml
  shard:
    strategy:
      fail-fast: false
      matrix:
        shard: [1/8, 2/8, 3/8, 4/8, 5/8, 6/8, 7/8, 8/8]
    uses: ./.github/workflows/run.yaml
    with:
      shard: ${{ matrix.shard }}
