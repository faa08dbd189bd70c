package raft

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/replica"
)

// Goal: invariants 7 and 9, and no raise beside an older member. Method: replicas that tell the others that
// they know only the format before the newest, as those of the last release do.

func (r *rig) startOlder(id replica.ID) {
	r.Helper()
	c := r.config(id)
	c.knows = msg.FormatNewest - 1
	started, err := Open(r.Context(), c)
	r.must(err)
	r.replicas[id] = started
}

// wantStoredReader checks the file that an older program reads first.
func (r *rig) wantStoredReader(want int, ids ...replica.ID) {
	r.Helper()
	for _, id := range ids {
		text, err := os.ReadFile(filepath.Join(r.dir, id.String(), CopyName, "FORMAT"))
		if r.must(err); !strings.Contains(string(text), fmt.Sprintf("\nreader %d\n", want)) {
			r.Errorf("replica %v has %q, want reader %d", id, text, want)
		}
	}
}

func TestRaiseWaitsForEachMember(t *testing.T) {
	simulate(t, func(r *rig) {
		raise := func(reader int) error { return host.Raise(r.Context(), r.host, reader) }
		newest := msg.FormatName(msg.FormatNewest)
		r.beginWithoutThird()
		r.lead()
		r.append(1)
		r.wantError(raise(msg.FormatNewest), host.ErrOlderNode, "replica 3 at 127.0.0.1:3 may not know "+newest)

		r.startOlder(3)
		r.append(1)
		r.settle()
		r.must(raise(msg.FormatNewest - 1))
		r.wantError(raise(msg.FormatNewest), host.ErrOlderNode, newest+" is unknown to replica 3 at 127.0.0.1:3: upgrade")
		r.append(1)
		r.settle()
		r.wantStoredReader(msg.FormatNewest-1, 1, 2, 3)

		r.kill(3)
		r.start(3)
		r.await("the raise", func() bool { return raise(msg.FormatNewest) == nil })
		r.append(1)
		r.settle()
		r.wantStoredReader(msg.FormatNewest, 1, 2, 3)
	})
}

func TestNextLeaderRaisesWithoutAMemberThatHasAnsweredBefore(t *testing.T) {
	simulate(t, func(r *rig) {
		r.beginWithoutThird()
		leader := r.lead()
		r.start(3)
		r.append(1)
		r.settle()
		for id, follower := range r.replicas {
			if id != leader {
				follower.AskFormats(r.Context(), msg.FormatNewest)
			}
		}
		r.kill(leader)
		r.lead()
		r.must(host.Raise(r.Context(), r.host, msg.FormatNewest))
	})
}

func TestReplicaThatMissedARaiseGetsItWithTheFramesUnlessItIsOlder(t *testing.T) {
	for name, trimmed := range map[string]bool{"frames": false, "a new copy": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.beginWithoutThird()
				r.lead()
				r.start(3)
				r.append(3)
				r.settle()
				r.host.replica.AskFormats(r.Context(), msg.FormatNewest)
				r.must(r.replicas[3].copy.flush())
				r.kill(3)
				r.must(host.Raise(r.Context(), r.host, msg.FormatNewest))
				r.append(1)
				r.kill(1, 2) // a leader that lives would keep messages for it
				r.start(1, 2)
				r.lead()
				if r.append(50); trimmed {
					r.checkpoint()
				}
				r.startOlder(3)
				r.await("the refusal", func() bool {
					return strings.Contains(r.replicas[3].ask(r.Context(), 3, question{}).Problem, "upgrade its Holdfast")
				})
				if last := r.replicas[3].copy.state().Last; last != 3 {
					r.Errorf("the older replica has %d frames, want 3", last)
				}
				r.wantStoredReader(1, 3)
				r.kill(3)
				r.start(3)
				r.settle()
				r.wantStoredReader(msg.FormatNewest, 3)
			})
		})
	}
}

func TestKindOfAnEntryNamesTheReaderOfItsFrame(t *testing.T) {
	for reader, want := range map[int]int{1: 1, 2: 2, msg.FormatNewest: msg.FormatNewest, msg.FormatNewest + 1: 0} {
		if entry := encodeAppend(&host.Frame{}, reader); int(entry[0]) != reader+1 || readerOf(entry) != want {
			t.Errorf("reader %d: got kind %d, read as %d; want %d and %d", reader, entry[0], readerOf(entry), reader+1, want)
		}
	}
}

// loseThird lets two replicas hear the format of the third, and restarts them without it.
func (r *rig) loseThird(knows int) {
	r.startWith(3, func(c *Config) { c.knows = knows })
	r.append(1)
	r.settle()
	r.replicas[1].AskFormats(r.Context(), knows)
	r.replicas[2].AskFormats(r.Context(), knows)
	r.kill(3, 1, 2)
	r.start(1, 2)
	r.lead()
}

func TestLastAnswerOfALostMemberSurvivesRestarts(t *testing.T) {
	simulate(t, func(r *rig) {
		r.beginWithoutThird()
		r.lead()
		r.loseThird(msg.FormatNewest)
		r.must(r.host.CheckRaise(r.Context(), msg.FormatNewest))
		r.loseThird(msg.FormatNewest - 1) // a rollback
		r.wantError(r.host.CheckRaise(r.Context(), msg.FormatNewest), host.ErrOlderNode, "replica 3")
	})
}

func TestSnapshotCarriesTheRaiseThatItReplaces(t *testing.T) {
	simulate(t, func(r *rig) {
		r.beginWithoutThird()
		r.lead()
		r.start(3)
		r.append(3)
		r.settle()
		r.host.replica.AskFormats(r.Context(), msg.FormatRows)
		r.must(r.replicas[3].copy.flush())
		r.kill(3)
		r.must(host.Raise(r.Context(), r.host, msg.FormatRows))
		for range 1500 { // entries without a frame, which would carry the format
			r.must(r.host.acquire(r.Context()))
		}
		r.kill(1, 2) // a leader that lives would keep messages for it
		r.start(1, 2)
		r.lead()
		r.start(3)
		r.await("the snapshot", func() (applied bool) {
			r.must(r.replicas[3].do(r.Context(), func(m *machine) error { applied = uint64(m.state.Epoch) == r.host.epoch.Load(); return nil }))
			return applied
		})
		r.wantStoredReader(3, 3)
	})
}
