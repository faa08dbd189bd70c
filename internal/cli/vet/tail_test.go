//go:build integration

package vet_test

import (
	"path/filepath"
	"testing"

	"golang.org/x/tools/go/analysis/analysistest"

	"github.com/holdfast-io/holdfast/internal/cli/vet"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestTailsThatDropCompensationsAreReported(t *testing.T) {
	fulltest.Slow(t, "runs the go command")
	analysistest.Run(t, filepath.Join(analysistest.TestData(), "editions"), vet.Analyzer, "example.com/tails")
}
