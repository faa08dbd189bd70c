//go:build integration

package raft

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
)

// leaveBehind stops replica 3, and continues until the others have trimmed its next frame.
func (r *rig) leaveBehind(files ...byte) {
	r.await("the raise", func() bool { return host.Raise(r.Context(), r.host, msg.FormatRows) == nil })
	r.kill(1, 2, 3) // a leader that lives would keep messages for it
	r.start(1, 2)
	r.lead()
	r.append(20)
	r.publish(files...)
}

// Each file takes two seconds, in which the leader replaces all of them.
func TestLongCopyEndsAlthoughTheLeaderReplacesItsFiles(t *testing.T) {
	fulltest.Slow(t, "restarts replicas with real directories")
	for name, behind := range map[string]bool{"own copy": false, "new copy": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				s, _ := r.spied()
				s.watch(func(string) error { time.Sleep(2 * time.Second); return nil })
				if behind {
					r.leaveBehind(1, 2, 3)
					r.startSpied(s)
				}
				var progress []string
				for n := byte(10); r.replicas[3].copy.firstNeeded() == 0; n += 3 {
					if n > 50 {
						r.Fatalf("the copy does not end, after %q", s.watch(nil))
					}
					r.append(2)
					r.publish(n, n+1, n+2)
					time.Sleep(time.Second)
					progress = append(progress, r.replicas[3].ask(r.Context(), 3, question{}).Problem)
				}
				if behind != strings.Contains(strings.Join(progress, " "), "0 MiB so far, 1 MiB to go") {
					r.Errorf("got the progress %q", progress)
				}
				s.watch(nil)
				r.wantSettled()
			})
		})
	}
}

// A step is the check of a manifest or a file, or work in the background: a deletion or a trim.
func TestCopySurvivesACutOrACrashAtEachStep(t *testing.T) {
	fulltest.Slow(t, "restarts replicas with real directories")
	for _, behind := range []bool{false, true} {
		for _, crash := range []bool{false, true} {
			t.Run(fmt.Sprintf("behind=%t,crash=%t", behind, crash), func(t *testing.T) {
				try := func(step int) (reached bool) {
					simulate(t, func(r *rig) { reached = r.disturbCopy(step, behind, crash) })
					return reached
				}

				// Each copy has the first steps. The number of the later ones varies.
				for _, step := range fulltest.Sample(t, 1, []int{1, 2, 3, 4}) {
					if !try(step) {
						t.Fatalf("the copy has no step %d", step)
					}
				}
				for step := 5; fulltest.Long() && try(step); step++ {
				}
			})
		}
	}
}

// disturbCopy cuts the connections of replica 3 at a step of a copy, or restarts it with the files that
// it had then. It reports whether there is such a step.
func (r *rig) disturbCopy(step int, behind, crash bool) (reached bool) {
	s, _ := r.spied()
	r.publish(1, 2)
	r.wantSettled()
	if behind {
		r.leaveBehind(2, 3, 4, 5)
	} else {
		r.append(20)
		r.settle()
		r.kill(3)
		r.publish(2, 3, 4, 5)
	}
	var mu sync.Mutex
	var victim *Replica
	dir, image := filepath.Join(r.dir, replica.ID(3).String()), filepath.Join(r.dir, "image")
	disturb := func(string) error {
		mu.Lock()
		defer mu.Unlock()
		if victim == nil {
			return nil
		}
		if step--; step == 0 && crash {
			victim.end(syscall.EIO)
			r.must(os.CopyFS(image, os.DirFS(dir)))
		} else if step == 0 {
			r.cut(addressOf(3))
		}
		return nil
	}
	r.startWith(3, func(c *Config) {
		c.KeyCheck, c.copy.Background = s, func(work func()) { _ = disturb(""); work() }
	})
	s.watch(func(what string) error { _ = disturb(what); time.Sleep(2 * time.Millisecond); return nil })
	mu.Lock()
	victim = r.replicas[3]
	mu.Unlock()
	r.await("the copy", func() bool { return victim.Err() != nil || len(r.manifestOf(victim.copy).Files) == 4 })
	time.Sleep(time.Second)
	mu.Lock()
	reached, victim = step <= 0, nil
	mu.Unlock()
	if begun := s.watch(nil); reached && crash {
		r.kill(3)
		r.must(errors.Join(os.RemoveAll(dir), os.Rename(image, dir)))
		r.start(3)
		r.wantUsable(3)
	} else if want := map[bool]int{false: 3, true: 4}[behind]; len(begun) > want+1 {
		r.Errorf("the follower has begun %q, want %d files, and at most one of them again", begun, want)
	}
	r.wantSettled()
	return reached
}

func TestNewCopyTakesFilesFromTheOldOneUnlessTheyAreDamaged(t *testing.T) {
	fulltest.Slow(t, "restarts replicas with real directories")
	simulate(t, func(r *rig) {
		r.spied()
		r.publish(1, 2, 3)
		r.wantSettled()
		r.leaveBehind(1, 2, 3)
		r.damage(3, 2)
		r.start(3)
		r.wantSettled()
		if got := r.replicas[3].fetched.Load() / (fileSlices * fileSliceBytes); got != 1 {
			r.Errorf("got %d files from the leader, want the damaged one", got)
		}
	})
}

// damage changes a byte in the middle of a file, and returns its name.
func (r *rig) damage(id replica.ID, number byte) string {
	found, _ := filepath.Glob(filepath.Join(r.dir, id.String(), CopyName, "*", fmt.Sprintf("rows-*-%02x*", number)))
	content, err := os.ReadFile(found[0])
	r.must(err)
	content[len(content)/2]++
	r.must(os.WriteFile(found[0], content, 0o600))
	return found[0]
}

func TestFollowerRefusesAndNamesADamagedFileOfTheLeader(t *testing.T) {
	fulltest.Slow(t, "restarts replicas with real directories")
	simulate(t, func(r *rig) {
		_, leader := r.spied()
		r.publish(1)
		r.wantSettled()
		r.kill(3)
		r.append(1)
		r.publish(1, 2)
		name := r.damage(leader, 2)
		r.start(3)
		r.await("the problem", func() bool { return strings.Contains(r.replicas[3].ask(r.Context(), 3, question{}).Problem, name) })
		r.wantUsable(3)
	})
}

func TestKeysOfAManifestAndItsFilesAreChecked(t *testing.T) {
	fulltest.Slow(t, "restarts replicas with real directories")
	for _, refused := range []string{"manifest", "file"} {
		simulate(t, func(r *rig) {
			s, _ := r.spied()
			s.watch(func(what string) error {
				if strings.HasPrefix(what, refused) {
					return fmt.Errorf("%w: %s", host.ErrIncompatible, what)
				}
				return nil
			})
			r.publish(1)
			r.wantSettled()
			r.wantError(r.replicas[3].KeyErr(), host.ErrIncompatible, refused)
			r.kill(3)
			c := r.config(3)
			c.KeyCheck = s
			_, err := Open(r.Context(), c)
			r.wantError(err, host.ErrIncompatible, refused)
		})
	}
}
