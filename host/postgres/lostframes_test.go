//go:build integration

package postgres

// Goal: each owner of a log group learns that it has lost frames, and of no other loss. Method: a real standby is stopped,
// and later promoted.

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// lagging is a primary behind a proxy, and a standby that has stopped after the first frame.
type lagging struct {
	t                *testing.T
	primary, standby *database.Server
	proxy            *proxy
	url              string
	owner            *writer
}

func newLagging(t *testing.T) *lagging {
	fulltest.Slow(t, "starts a real database with a standby")
	t.Parallel()
	l := &lagging{t: t, primary: database.ForTest(t)}
	l.proxy, l.url = newProxy(t, l.primary.URL())
	l.owner = own(t, l.url)
	beat(t, l.owner.cluster)
	l.standby = newStandby(t, l.primary)
	l.standby.Stop()
	return l
}

func (l *lagging) failOver() {
	l.primary.Kill()
	must(l.t, errors.Join(l.standby.Start(l.t.Context()), l.standby.Promote()))
	leadTo(l.t, l.proxy, l.standby)
}

// wantLosses lets a new process take the log group.
func (l *lagging) wantLosses(want int) *writer {
	l.t.Helper()
	next := own(l.t, l.url)
	if got := host.LossesOf(next.log); len(got) != want || !next.cluster.RestoredAt().IsZero() {
		l.t.Errorf("got the losses %q and a mark at %v, want %d and no mark", got, next.cluster.RestoredAt(), want)
	}
	return next
}

func TestNextOwnerLearnsOfLostFramesBeforeTheirWriterHasJoinedAgain(t *testing.T) {
	l := newLagging(t)
	must(t, l.owner.append(1))
	l.failOver()

	awaitBeat(t, l.owner.cluster, isEnded)
	next := l.wantLosses(1)

	joinAgain(t, l.owner, l.url)
	beat(t, next.cluster) // the loss is the same, so it runs on
}

func TestLostHeartbeatsAreNoLossOfFrames(t *testing.T) {
	l := newLagging(t)
	beat(t, l.owner.cluster)
	l.failOver()

	awaitBeat(t, l.owner.cluster, isEnded)

	if joinAgain(t, l.owner, l.url).cluster.LostCommits() == nil {
		t.Error("got no report of the lost heartbeat")
	}
	l.wantLosses(0)
}

func TestOwnerMissesTheFramesOfANodeThatHasStopped(t *testing.T) {
	l := newLagging(t)
	must(t, errors.Join(l.owner.append(1), l.owner.group().Close(), l.owner.cluster.Close()))
	heir := join(t, l.url)
	must(t, heir.acquire())
	beat(t, heir.cluster)
	l.failOver()

	awaitBeat(t, heir.cluster, isEnded)

	l.wantLosses(1)
}

func TestProcessThatWasNoMemberDuringTheFailoverMissesItsFrames(t *testing.T) {
	l := newLagging(t)
	must(t, errors.Join(l.owner.append(1), l.owner.group().Close(), l.owner.cluster.Close()))
	l.failOver()

	again := join(t, l.url, func(c *Config) { c.Lineage = l.owner.cluster.Lineage() })

	if again.cluster.LostCommits() == nil {
		t.Error("got no report of the loss")
	}
	l.wantLosses(1)
}

func TestOwnerLoadsItsLogGroupAgainIfASlowNodeReportsLostFrames(t *testing.T) {
	l := newLagging(t)
	must(t, l.owner.append(1))
	l.failOver()
	fast := l.wantLosses(0)

	awaitBeat(t, l.owner.cluster, isEnded)

	awaitBeat(t, fast.cluster, "log group 0 has lost frames")
	l.wantLosses(1)
}
