//go:build integration

package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
)

// TestCheckRunsTheProgramOfTheApplication also checks that the exit code is that of the
// program.
func TestCheckRunsTheProgramOfTheApplication(t *testing.T) {
	program := filepath.Join(t.TempDir(), "app")
	script := "#!/bin/sh\necho \"$@\"\ncase \"$*\" in *broken*) exit 1;; esac\n"
	if err := os.WriteFile(program, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		line, output string
		code         int
	}{
		{"workflow check --app " + program + " --server there:1", "workflow check --server there:1", 0},
		{"workflow check --app " + program + " --data d --json", "workflow check --data d --json", 0},
		{"workflow check --app " + program + " --data broken", "workflow check --data broken", 1},
		{"workflow check --app " + program + " --data d --open-only", "workflow check --data d --open-only", 0},
		{"workflow check", "--app", 2},
		{"cluster import --app " + program + " --cluster u --data d --groups 2", "cluster import --json=false --cluster=u --cluster-file= --data=d --encryption-keys= --groups=2 --partitions=0", 0},
		{"cluster export --app " + program + " --cluster u --data broken --json", "cluster export --json=true --cluster=u --cluster-file= --data=broken --encryption-keys= --partitions=0", 1},
		{"cluster export --data d", "--cluster", 2},
		{"repartition --app " + program + " --data d --to e --partitions 3", "repartition --json=false --data=d --encryption-keys= --partitions=3 --to=e", 1},
		{"repartition --app " + program + " --to e --data " + t.TempDir(), "has ended without moving", 1},
		{"repartition --app " + program + " --to e --data " + movedDirectory(t), "--to=e", 0},
		{"repartition --data d", "--to", 2},
		{"workflow check --app " + program + ".none", "no such file", 1},
	} {
		var stdout, stderr strings.Builder
		code := Run(t.Context(), Process{Arguments: strings.Fields(c.line), Getenv: func(string) string { return "" },
			Stdout: &stdout, Stderr: &stderr})
		if code != c.code || !strings.Contains(stdout.String()+stderr.String(), c.output) {
			t.Errorf("%s: exit code %d, want %d and %q: %s%s", c.line, code, c.code, c.output, &stdout, &stderr)
		}
	}
}

// movedDirectory returns a data directory that is marked as moved.
func movedDirectory(t *testing.T) string {
	config := embedded.Config{Dir: t.TempDir(), Identity: host.Identity{Partitions: 1}}
	h, err := embedded.Open(config)
	if err == nil {
		err = h.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	site, err := embedded.OpenSite(config)
	if err == nil {
		err = errors.Join(site.Retire(t.Context(), host.Transfer{Stage: host.StageMoved, ID: "1", Peer: "e"}), site.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return config.Dir
}
