//go:build integration

package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// mainVariable makes the program of the tests act as the example.
const mainVariable = "MICROSERVICES_MAIN"

func TestMain(m *testing.M) {
	if os.Getenv(mainVariable) != "" {
		main()
	}
	os.Exit(m.Run())
}

func runExample(t *testing.T, arguments ...string) (output string, code int) {
	t.Helper()
	self := launcher.Self(arguments...)
	command := exec.CommandContext(t.Context(), self[0], self[1:]...)
	command.Env = append(os.Environ(), mainVariable+"=1", "PAYMENTS_URL=")
	text, err := command.CombinedOutput()
	if command.ProcessState == nil {
		t.Fatal(err)
	}
	return string(text), command.ProcessState.ExitCode()
}

func TestMoneyAndParcelsAreExactThroughKillsOfEachProcess(t *testing.T) {
	fulltest.Slow(t, "kills processes")

	output, code := runExample(t)

	t.Log(output)
	if code != 0 || strings.Count(output, "kill -9") != 7 || !strings.Contains(output, "demo: ok (8 checks") {
		t.Errorf("got exit code %d, want 0 after seven kills and eight checks", code)
	}
}

func TestWrongCommandSaysHowToMendIt(t *testing.T) {
	for argument, want := range map[string]string{"order": "want orders, payments", "orders": "PAYMENTS_URL is not set"} {
		if output, code := runExample(t, argument); code != 2 || !strings.Contains(output, want) {
			t.Errorf("%s: got exit code %d and %q, want 2 and %q", argument, code, output, want)
		}
	}
}
