//go:build integration

package wide

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var (
	manySteps    = batch{Count: 10_000, InputBytes: 900, ResultBytes: 20}
	largeResults = batch{Count: 16, ResultBytes: 1_000_000}
)

// failLong lets a run fail at its last step, and then removes the cause.
func (s *site) failLong(b batch) {
	_, err := longFlow.Submit(s.client, "x", b)
	s.must(err)
	if _, err := longFlow.Result(s.client, "x"); !errors.Is(err, errBroken) {
		s.tb.Fatalf("got %v, want the error of the last step", err)
	}
	s.set("fixed")
}

func (s *site) restartLong() error { return longFlow.RestartFrom(s.client, "x", holdfast.FailedStep) }

// finishLong requires that the restarted run ends with all results, and that the count of their executions stays.
func (s *site) finishLong(b batch, executions int) {
	s.set("release")
	if got, err := longFlow.Result(s.client, "x"); got != b.Count*b.ResultBytes || err != nil {
		s.tb.Fatalf("got %d bytes and %v, want %d", got, err, b.Count*b.ResultBytes)
	}
	if got := len(s.lines("produced")); got != executions {
		s.tb.Errorf("got %d executions, want the %d before the restart", got, executions)
	}
}

// restartFollower kills and starts a replica that does not lead.
func (s *site) restartFollower() {
	s.servers[s.soundReplicas().Leader%len(s.servers)].Kill()
	s.start(thisTree)
}

// awaitFollowers waits until all replicas have applied the frames that any has now.
func (s *site) awaitFollowers() {
	var last uint64
	for _, m := range s.soundReplicas().Members {
		last = max(last, m.Frame)
	}
	livetest.Eventually(s.tb, "the followers have caught up", func() bool {
		return !slices.ContainsFunc(s.soundReplicas().Members, func(m answer.Replica) bool { return m.Frame < last })
	})
}

// encryption returns the flag for a new file of keys.
func encryption(tb testing.TB) string {
	flag := "--encryption-keys=" + filepath.Join(tb.TempDir(), "keys")
	command(tb, "key", "add", "first", flag)
	return flag
}

func TestRestartKeepsALongJournalThroughAKill(t *testing.T) {
	fulltest.Drill(t)
	type journal struct {
		mode  mode
		batch batch
	}
	large := []journal{{single, largeResults}, {replicas, largeResults}, {cluster, largeResults}}
	for _, c := range append([]journal{{single, manySteps}}, fulltest.Sample(t, 1, large)...) {
		t.Run(fmt.Sprint(c.mode, "/", c.batch.Count), func(t *testing.T) {
			flags := []string{encryption(t)}
			if c.mode == replicas { // A busy machine needs seconds for the one large record.
				flags = append(flags, "--heartbeat", "2s")
			}
			s := newSite(t, c.mode, flags...)
			s.start(thisTree)
			if c.mode == replicas {
				s.restartFollower()
			}
			s.failLong(c.batch)
			executions := len(s.lines("produced"))

			s.must(s.restartLong())
			if c.mode == replicas {
				s.awaitFollowers()
			}

			s.kill()
			s.start(thisTree)
			s.finishLong(c.batch, executions)
		})
	}
}

func TestBackupHasALongRestart(t *testing.T) {
	fulltest.Drill(t)
	keys, archive := encryption(t), t.TempDir()
	s := newSite(t, single, keys)
	s.start(thisTree)
	s.failLong(largeResults)

	// The first backup makes the server keep its log, so the second one copies the record of the restart.
	command(t, "backup", "--to", archive, "--server", s.addresses())
	s.must(s.restartLong())
	command(t, "backup", "--to", archive, "--server", s.addresses())
	s.kill()

	restored := newSite(t, single, keys)
	restored.set("fixed")
	command(t, "restore", "--from", archive, "--data", restored.servers[0].data, "--activate")
	restored.start(thisTree)
	restored.finishLong(largeResults, 0)
}

func TestRestartRefusesMoreThanItsLimit(t *testing.T) {
	fulltest.Slow(t, "starts a server")
	tooLarge := batch{Count: 17, ResultBytes: largeResults.ResultBytes}
	s := newSite(t, single)
	s.start(thisTree)
	s.failLong(tooLarge)

	if err := s.restartLong(); !errors.Is(err, holdfast.ErrTooLarge) {
		t.Fatalf("got %v, want a refusal", err)
	}

	// The error advises an earlier step.
	s.must(longFlow.RestartWith(s.client, "x", holdfast.RestartOptions{From: 17, Force: true}))
	s.finishLong(tooLarge, tooLarge.Count+1)
}
