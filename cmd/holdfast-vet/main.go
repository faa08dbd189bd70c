// Command holdfast-vet finds operations that differ from one execution of a
// workflow to the next, and operations that block an entity. The go command runs
// it:
//
//	go build -o holdfast-vet github.com/holdfast-io/holdfast/cmd/holdfast-vet
//	go vet -vettool=./holdfast-vet ./...
//
// Its exit code is 1 if it has findings.
package main

import (
	"golang.org/x/tools/go/analysis/unitchecker"

	"github.com/holdfast-io/holdfast/internal/cli/vet"
)

func main() { unitchecker.Main(vet.Analyzer) }
