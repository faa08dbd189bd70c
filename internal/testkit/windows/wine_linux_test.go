//go:build integration

package windows

import (
	"flag"
	"os/exec"
	"strings"
	"testing"
)

var withWine = flag.Bool("wine", false, "run the checks under Wine, which needs root")

func TestChecksPassUnderWine(t *testing.T) {
	if !*withWine {
		t.Skip("it builds for Windows and installs Wine: -wine runs it, as .ci/run wine does")
	}

	// Wine needs a go command, because "holdfast new" runs "go mod tidy".
	programs := buildPrograms(t, fromPackage("checks.test", "./internal/testkit/windows"), fromPackage("go", "cmd/go"))

	out, err := exec.CommandContext(t.Context(), "./wine", programs,
		"checks.test.exe", "-test.v", "-test.timeout=20m", `-programs=Z:\mnt\programs`).CombinedOutput()
	t.Logf("%s", out)

	// Wine can end with 0 although it has not started the program.
	if err != nil || !strings.Contains(string(out), "--- PASS: TestDeveloperCanWork ") {
		t.Errorf("got %v, want a pass of the checks", err)
	}
}
