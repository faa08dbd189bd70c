//go:build integration

package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-io/holdfast/internal/store/backup"
)

// Goal: a single server changes its partitions and affinities without a database. Method: the command of an
// application's program, between real servers. Package moving kills it, and measures its memory.

func TestRepartitionKeepsStatesKeysAndInvocations(t *testing.T) {
	t.Parallel()
	old, changed, results := newJarApp("shelf"), newJarApp("cellar"), map[string]int{}
	first, second, third := t.TempDir(), filepath.Join(t.TempDir(), "new"), t.TempDir()
	old.serve(t, Config{DataDir: first, Partitions: 8}, 1, results)

	old.commandLine(t, 0, "partitions: 3", "repartition", "--data", first, "--to", second, "--partitions=3")
	old.commandLine(t, 0, `"repeated":true`, "repartition", "--data", first, "--to", second, "--json")
	changed.commandLine(t, 0, "affinities are those of the earlier attempt", "repartition", "--data", first, "--to", second)
	old.commandLine(t, 1, "already copied to 3", "repartition", "--data", first, "--to", second, "--partitions=4")
	old.commandLine(t, 1, "was moved to "+second, "repartition", "--data", first, "--to", third)
	old.refused(t, Config{DataDir: first}, "was moved to "+second)
	old.serve(t, Config{DataDir: second, Partitions: 3}, 2, results)

	changed.refused(t, Config{DataDir: second}, "repartition")
	changed.commandLine(t, 1, "is not empty", "repartition", "--data", second, "--to", first)
	changed.commandLine(t, 0, "new affinity: jar", "repartition", "--data", second, "--to", third)
	changed.serve(t, Config{DataDir: third, Partitions: 3}, 3, results)
}

func TestRepartitionKeepsTheTimeOfARestore(t *testing.T) {
	t.Parallel()
	a, from, to := newJarApp("shelf"), t.TempDir(), t.TempDir()
	a.serve(t, Config{DataDir: from, Partitions: 2}, 1, map[string]int{})
	if err := os.WriteFile(filepath.Join(from, "RESTORED"), []byte("2020-01-31T09:00:00Z\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	a.commandLine(t, 0, "moved 8 entities", "repartition", "--data", from, "--to", to, "--partitions=3")
	if at, err := backup.RestoredAt(to); at.Std().Year() != 2020 {
		t.Errorf("got %v and %v, want the time in the old directory", at.Std(), err)
	}
}

func TestRepartitionRefusesWrongDirectoriesAndFlags(t *testing.T) {
	a, dir, replica, to := newJarApp("shelf"), t.TempDir(), t.TempDir(), t.TempDir()
	link, copyOfReplica := filepath.Join(t.TempDir(), "link"), filepath.Join(replica, "copy")
	for _, err := range []error{os.Mkdir(dir+"/log", 0o700), os.Symlink(dir+"/log", link), os.Mkdir(copyOfReplica, 0o700), os.WriteFile(filepath.Join(replica, "REPLICA"), nil, 0o600)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		code      int
		want      string
		arguments []string
	}{
		{2, "(--to)", []string{"--data", dir}},
		{2, "-groups", []string{"--groups=2"}},
		{2, `unexpected argument "8"`, []string{"--data", dir, "--to", to, "8"}},
		{2, "--to is given twice", []string{"--data", dir, "--to", to, "--to", link}},
		{2, "1 to 1024", []string{"--data", dir, "--to", to, "--partitions=2000"}},
		{1, "no such file", []string{"--data", filepath.Join(dir, "missing"), "--to", to}},
		{1, "has no data", []string{"--data", dir, "--to", to}},
		{1, "or inside it", []string{"--data", dir, "--to", dir}},
		{1, "or inside it", []string{"--data", dir, "--to", filepath.Join(link, "new")}},
		{1, "belongs to a replica", []string{"--data", replica, "--to", to}},
		{1, "belongs to a replica", []string{"--data", copyOfReplica, "--to", to}},
	} {
		a.commandLine(t, c.code, c.want, append([]string{"repartition"}, c.arguments...)...)
	}
}
