//go:build integration

package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestDrillLosesNothingAndCanBeReplayed(t *testing.T) {
	fulltest.Drill(t)
	dir := t.TempDir()
	var out strings.Builder
	if err := drill([]string{"--data", dir, "--kills", "5", "--entries", "20"}, &out); err != nil || !strings.Contains(out.String(), "506 acknowledged, 0 lost") {
		t.Fatalf("got %q, %v, want 506 acknowledged, 0 lost", &out, err)
	}
	length, err := replayedLength(filepath.Join(dir, "n1.rec"))
	if err != nil || length != 506 {
		t.Errorf("the replay ends with %d entries, %v, want 506", length, err)
	}
}

func TestBenchPrintsAllMeasurements(t *testing.T) {
	fulltest.Slow(t, "kills processes")
	var out strings.Builder
	if err := bench([]string{"--data", t.TempDir(), "--kills", "1", "--time", "10ms"}, &out); err != nil || strings.Count(out.String(), "p99") != 6 {
		t.Errorf("got %s%v, want six measurements", &out, err)
	}
}
