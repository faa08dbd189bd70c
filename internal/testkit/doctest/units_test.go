//go:build integration

package doctest

import (
	"os"
	"strings"
	"testing"
)

// By default systemd sends SIGTERM to the child processes of activities too, which fails work that a shutdown waits for.
func TestSystemdUnitsSignalOnlyTheServer(t *testing.T) {
	for _, path := range []string{"../../../deploy/debian/holdfast.service", "../../../docs/guide/tutorial/4-deploy.md"} {
		text, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(text), "\nKillMode=mixed\n") {
			t.Errorf("%s lacks the line KillMode=mixed: %v", path, err)
		}
	}
}

// By default systemd stops a service whose child has run out of memory, and may stop the network before the service.
func TestSystemdUnitsOutliveAChildAndKeepTheNetwork(t *testing.T) {
	for _, name := range []string{"deploy/debian/holdfast.service", "docs/guide/tutorial/4-deploy.md"} {
		for _, setting := range []string{"OOMPolicy=continue", "After=network"} {
			if !strings.Contains(contents(t, name), "\n"+setting) {
				t.Errorf("%s lacks a line that begins with %s", name, setting)
			}
		}
	}
}
