name: vulnerabilities
on: workflow_call
permissions:
  contents: read
jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with: {persist-credentials: false}
      # The standard library is checked too, so this has to be the Go of release.yaml.
      - uses: actions/setup-go@v6
        with: {go-version: "1.26", check-latest: true}
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
        env:
          GOWORK: "off" # Users get the modules of go.mod, without the replacement in go.work.
