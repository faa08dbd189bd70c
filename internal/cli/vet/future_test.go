//go:build integration

package vet_test

import (
	"testing"

	"golang.org/x/tools/go/analysis/analysistest"

	"github.com/holdfast-io/holdfast/internal/cli/vet"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestDroppedFuturesAreFound(t *testing.T) {
	fulltest.Slow(t, "analyses the standard library from source")
	analysistest.Run(t, analysistest.TestData(), vet.Analyzer, "example.com/futures")
}
