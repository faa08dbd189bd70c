//go:build integration

package cli

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestHelpShowsNoValueForTheSwitchesOfCobra(t *testing.T) {
	for _, line := range []string{"--help", "workflows --help", "help workflows", "completion bash --help"} {
		got := runCommand(t, always(msg.Reply{}), "", strings.Fields(line)...)
		if !strings.Contains(got.stdout, "--help ") || strings.Contains(got.stdout, "[=true") {
			t.Errorf("%s: got %s, want switches without values", line, got.stdout)
		}
	}
}
