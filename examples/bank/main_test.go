package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestMain runs the tests, or the program if it has a command.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-test.") {
		main()
		return
	}
	m.Run()
}

// TestProgramRunsDrillAndServer runs the program as users do. The drill starts the same
// program as its server.
func TestProgramRunsDrillAndServer(t *testing.T) {
	for _, c := range []struct {
		arguments []string
		says      string
	}{
		{[]string{"drill", "--duration", "300ms", "--kills", "1", "--accounts", "20"}, "drill: ok transfers="},
		{[]string{"help"}, " [drill] [flags]"},
		{[]string{"version"}, "bank "},
		{[]string{"serve", "--help"}, "-listen"},
	} {
		output, err := exec.CommandContext(t.Context(), os.Args[0], c.arguments...).Output()
		if err != nil || !strings.Contains(string(output), c.says) {
			t.Errorf("bank %v: error %v and %q, want %q", c.arguments, err, output, c.says)
		}
	}
}
