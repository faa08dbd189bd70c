//go:build integration

package main

import (
	"strings"
	"testing"
)

func TestNoRunIsParkedInFiveDeployments(t *testing.T) {
	var out strings.Builder
	if err := deployAll(t.Context(), t.TempDir(), &out); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	if got := out.String(); strings.Count(got, ", 0 do not fit\n") != 6 || !strings.HasSuffix(got, "20 runs are open, 0 do not fit\n24 orders are shipped\n") {
		t.Errorf("got\n%s", got)
	}
}
