name: gate
on:
  pull_request:
  push:
    branches: [main]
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
    uses: ./.github/workflows/run.yaml
