package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
)

func TestBackupAfterVerifyReplacesDamagedObjects(t *testing.T) {
	t.Parallel()
	for name, harm := range map[string]func(path string) error{
		"missing": os.Remove,
		"changed": func(path string) error {
			content := must(os.ReadFile(path))
			content[len(content)/2]++
			return os.WriteFile(path, content, 0o600)
		},
	} {
		for kind, start := range map[string]func(*testing.T) *machine{
			"checkpoints": func(t *testing.T) *machine {
				m := serveStored(t, dataWithCheckpoints(t))
				m.number = 14
				return m
			},
			"files": func(t *testing.T) *machine {
				m := startMachine(t, t.TempDir(), 0)
				m.advance()
				m.advance()
				return m
			},
		} {
			t.Run(name+" "+kind, func(t *testing.T) {
				m, to := start(t), directoryFor(t)
				must(m.backUp(Config{To: to}))
				before := time.Now()
				parts := must(filepath.Glob(filepath.Join(to.Name, "*.slices")))
				for _, path := range parts {
					check(harm(path))
				}
				_, err := List(t.Context(), to, new(Verification))
				if wantError(t, err, host.ErrCorrupt); !strings.Contains(err.Error(), "back up again") || len(marksIn(to)) != len(parts) {
					t.Fatalf("got %v and the marks %v, want one for each of %v", err, marksIn(to), parts)
				}
				must(m.backUp(Config{To: to}))
				must(List(t.Context(), to, new(Verification)))
				if left := marksIn(to); len(left) > 0 {
					t.Errorf("got the marks %v after the backup", left)
				}
				wantRestored(t, to, before, m.number)
			})
		}
	}
}

func TestMarkOfAFileThatTheServerHasDroppedHoldsUpNoBackup(t *testing.T) {
	t.Parallel()
	p, to := startPublisher(t), directoryFor(t)
	p.step(1)
	must(p.backUp(Config{To: to}))
	check(os.Remove(must(filepath.Glob(filepath.Join(to.Name, "*.slices")))[0]))
	_, err := List(t.Context(), to, new(Verification))
	wantError(t, err, host.ErrCorrupt)
	p.step(2)
	must(p.backUp(Config{To: to}))
	if got := describe(t, must(restore(t, to, latest))); !strings.Contains(got, "files [2]") {
		t.Errorf("got %q, want the new file", got)
	}
	must(p.backUp(Config{To: to, Keep: time.Nanosecond}))
	must(List(t.Context(), to, new(Verification)))
	if left := marksIn(to); len(left) > 0 {
		t.Errorf("got the marks %v after their base has expired", left)
	}
}

func marksIn(l Location) []string { return must(filepath.Glob(filepath.Join(l.Name, markPrefix+"*"))) }
