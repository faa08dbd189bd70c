//go:build unix

package demo

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/fstest"
)

// Goal: a demonstration passes only if everything is right, and always cleans up. Method: scripts
// with shell commands as their processes.

var sleeper = []string{"sleep", "300"}

// play runs a script, and checks that no file and no process remains.
func play(t *testing.T, script func(*Demo) error) (code int, output string) {
	t.Helper()
	var out strings.Builder
	var played *Demo
	code = run(t.Context(), &out, func(d *Demo) error {
		played = d
		return script(d)
	})
	if _, err := os.Stat(played.dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the directory %s remains (error %v)", played.dir, err)
	}
	for _, p := range played.processes {
		if p.pid != 0 && syscall.Kill(p.pid, 0) == nil {
			t.Errorf("%s still runs", p.name)
		}
	}
	return code, out.String()
}

func TestVictimIsReplacedAndEachRequestIsMadeOnce(t *testing.T) {
	code, output := play(t, func(d *Demo) error {
		victim := d.Start("the sleeper", sleeper)
		first := victim.pid
		var mu sync.Mutex
		var sum int
		count := d.KillDuring(Work{Unit: "sums", Clients: 3, Each: 5, Do: func(n int) error {
			mu.Lock()
			defer mu.Unlock()
			sum += n
			return nil
		}}, victim, victim)
		Check(d, "enough requests", count >= 15, true)
		Check(d, "sum", sum, count*(count-1)/2)
		Check(d, "the first process runs", syscall.Kill(first, 0) == nil, false)
		Check(d, "the last process runs", syscall.Kill(victim.pid, 0) == nil, true)
		return nil
	})
	if code != 0 || strings.Count(output, "kill -9 of the sleeper") != 2 || !strings.Contains(output, "\ndemo: ok (4 checks, ") {
		t.Errorf("got exit code %d and\n%s\nwant 0, two kills and four checks", code, output)
	}
}

func TestFailureIsReportedWithItsReason(t *testing.T) {
	for says, script := range map[string]func(*Demo){
		"WRONG total: 3, expected 4\n  ok    rest: 1, expected 1\ndemo: FAILED: 1 of 2 checks found a wrong value\n": func(d *Demo) {
			Check(d, "total", 3, 4)
			Check(d, "rest", 1, 1)
		},
		"the quitter: last words\ndemo: FAILED: the quitter ended by itself with exit code 3\n": func(d *Demo) {
			d.Start("the quitter", []string{"sh", "-c", "echo last words >&2; exit 3"})
			d.Await("the impossible", func() error { return errors.New("not yet") })
		},
		"demo: FAILED: the victim ended with exit code 143 after SIGTERM\n": func(d *Demo) {
			victim := d.Start("the victim", sleeper)
			d.Kill(victim)
			d.Deploy(victim)
		},
		"demo: FAILED: refused\n": func(d *Demo) {
			d.KillDuring(Work{Unit: "calls", Clients: 2, Each: 1, Do: func(int) error { return errors.New("refused") }})
		},
	} {
		code, output := play(t, func(d *Demo) error {
			d.Start("the sleeper", sleeper)
			script(d)
			return nil
		})
		if code != 1 || !strings.HasSuffix(output, says) {
			t.Errorf("got exit code %d and %q, want 1 and the end %q", code, output, says)
		}
	}
}

func TestMissingNodeIsNamed(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	code, output := play(t, func(d *Demo) error {
		d.InstallNodeApp(fstest.MapFS{}, ".")
		d.Start("the application", []string{"node"})
		return nil
	})
	if want := "demo: FAILED: node is not on the PATH: this demonstration needs Node.js 20"; code != 1 || !strings.HasPrefix(output, want) {
		t.Errorf("got exit code %d and %q, want 1 and %q", code, output, want)
	}
}

func TestInterruptedDemonstrationSaysSoAndShowsNoLogs(t *testing.T) {
	ctx, interrupt := context.WithCancelCause(t.Context())
	defer interrupt(nil)
	var out strings.Builder
	code := run(ctx, &out, func(d *Demo) error {
		d.Start("the sleeper", sleeper)
		interrupt(errors.New("hangup"))
		return nil
	})
	if code != 1 || !strings.HasSuffix(out.String(), "demo: stopped before its end: hangup\n") || strings.Contains(out.String(), "FAILED") {
		t.Errorf("got exit code %d and %q, want 1 and the signal", code, &out)
	}
}
