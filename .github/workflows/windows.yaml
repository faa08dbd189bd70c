name: windows
on:
  pull_request:
  push:
    branches: [main]
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: windows-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  develop:
    runs-on: windows-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with: {persist-credentials: false}
      - uses: actions/setup-go@v6
        with: {go-version: "1.26", check-latest: true}
      # The step wine of .ci/run has the same checks.
      - run: go test -count=1 -v -timeout 30m ./internal/testkit/windows
      - name: Begin the tutorial as a newcomer would
        shell: bash
        run: |
          go install -ldflags=-s ./cmd/holdfast
          cd ..
          holdfast new shop
          cd shop
          go test
