name: all
on:
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  vulnerabilities:
    uses: ./.github/workflows/vulnerabilities.yaml
  all:
    uses: ./.github/workflows/run.yaml
    with:
      run: all
