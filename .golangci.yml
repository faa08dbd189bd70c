# Checks code that was added since the release 2a95a3a: golangci-lint run ./...
version: "2"
run:
  build-tags: [integration]
linters:
  default: none
  enable: [govet, staticcheck, unused, errcheck, ineffassign, errorlint, unparam, unconvert, modernize, usetesting, misspell, nilerr]
  settings:
    staticcheck:
      checks: [all, -QF*]
  exclusions:
    presets: [std-error-handling]
    rules:
      - path: _test\.go
        linters: [errcheck, unparam]
issues:
  new-from-rev: 2a95a3a
  max-issues-per-linter: 0
  max-same-issues: 0
