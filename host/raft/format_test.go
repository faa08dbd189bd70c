package raft

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/replica"
)

// Goal: invariant 7, and no raise beside an older member. Method: replicas that tell the others that
// they know only format 1.

func (r *rig) startOlder(id replica.ID) {
	r.Helper()
	c := r.config(id)
	c.knows = 1
	started, err := Open(r.Context(), c)
	r.must(err)
	r.replicas[id] = started
}

// wantStoredReader checks the file that an older program reads first.
func (r *rig) wantStoredReader(want string, ids ...replica.ID) {
	r.Helper()
	for _, id := range ids {
		text, err := os.ReadFile(filepath.Join(r.dir, id.String(), CopyName, "FORMAT"))
		if r.must(err); !strings.Contains(string(text), "\nreader "+want+"\n") {
			r.Errorf("replica %v has %q, want reader %s", id, text, want)
		}
	}
}

func TestRaiseWaitsForEachMemberAndAnOlderOneLeadsMeanwhile(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2)
		r.lead()
		r.wantError(host.Raise(r.Context(), r.host, 2), host.ErrOlderNode, "replica 3 at 127.0.0.1:3 may not know format 2")
		r.startOlder(3)
		r.append(1)
		r.settle()
		r.wantError(host.Raise(r.Context(), r.host, 2), host.ErrOlderNode, "format 2 is unknown to replica 3 at 127.0.0.1:3: upgrade")
		r.wantError(r.host.replica.CheckUpgraded(r.Context()), host.ErrOlderNode, "this feature is unknown to replica 3")
		if status, err := r.host.replica.Status(r.Context()); err != nil || status.Members[2].Release != "<=0.2.0" || status.Members[0].Release != ">=0.6.0" {
			r.Errorf("got %+v and %v, want the release of each replica", status, err)
		}
		r.wantStoredReader("1", 1, 2, 3)
		r.host.HandOverToOlder(r.Context(), 2)
		r.await("the older replica leads", func() bool { return r.replicas[3].view.Load().leading })
		r.must(r.host.Close())

		r.kill(3)
		r.start(3)
		r.lead()
		r.settle()
		r.await("the raise", func() bool { return host.Raise(r.Context(), r.host, 2) == nil })
		r.append(1)
		r.settle()
		r.wantStoredReader("2", 1, 2, 3)
	})
}

func TestNextLeaderRaisesWithoutAMemberThatHasAnsweredBefore(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2)
		leader := r.lead()
		r.start(3)
		r.append(1)
		r.settle()
		for id, follower := range r.replicas {
			if id != leader {
				follower.AskFormats(r.Context(), 2)
			}
		}
		r.kill(leader)
		r.lead()
		r.must(host.Raise(r.Context(), r.host, 2))
	})
}

func TestReplicaThatMissedARaiseGetsItWithTheFramesUnlessItIsOlder(t *testing.T) {
	for name, trimmed := range map[string]bool{"frames": false, "a new copy": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.start(1, 2)
				r.lead()
				r.start(3)
				r.append(3)
				r.settle()
				r.await("the raise", func() bool { return host.Raise(r.Context(), r.host, 2) == nil })
				r.kill(3)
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
				r.wantStoredReader("1", 3)
				r.kill(3)
				r.start(3)
				r.settle()
				r.wantStoredReader("2", 3)
			})
		})
	}
}

func TestKindOfAnEntryNamesTheReaderOfItsFrame(t *testing.T) {
	for reader, want := range map[int]int{1: 1, 2: 2, msg.ReaderNewest + 1: 0} {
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
		r.start(1, 2)
		r.lead()
		r.loseThird(msg.ReaderAnnounced)
		r.must(r.host.CheckRaise(r.Context(), msg.ReaderAnnounced))
		r.loseThird(msg.ReaderRows) // a rollback
		r.wantError(r.host.CheckRaise(r.Context(), msg.ReaderAnnounced), host.ErrOlderNode, "replica 3")
	})
}

func TestSilentMemberDelaysOnlyOneCheck(t *testing.T) {
	simulate(t, func(r *rig) {
		var hangs atomic.Bool
		hanging := func(c *Config) {
			dial := c.Dial
			c.Dial = func(ctx context.Context, network, to string) (net.Conn, error) {
				if hangs.Load() && to == addressOf(3) {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return dial(ctx, network, to)
			}
		}
		r.startWith(1, hanging)
		r.startWith(2, hanging)
		r.lead()
		r.start(3)
		r.append(1)
		r.settle()
		r.must(r.host.CheckRaise(r.Context(), msg.ReaderAnnounced))
		hangs.Store(true)
		r.kill(3)
		began := time.Now() // virtual
		for range 3 {
			r.must(r.host.CheckRaise(r.Context(), msg.ReaderAnnounced))
		}
		if took := time.Since(began); took > answerWaitMax {
			r.Errorf("three checks took %v, want at most %v", took, answerWaitMax)
		}
	})
}
