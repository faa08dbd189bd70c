package driver_test

// Goal: log groups that share a joint delay and stop each other only while they are tied. Method: drivers
// without loops on a cluster in memory, whose commits the test can stop, in virtual time.

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/driver"
)

// joined is a log group in a joint.
type joined struct {
	host.JointLog
	driver *driver.Driver
	buffer *driver.Buffer
	result chan error // not nil: the next commit with this log waits for its result
	failed chan error
}

func (g *joined) Append(f *host.Frame) error { return g.AppendAll([]host.Entry{{Log: g, Frame: f}}) }
func (g *joined) TryAll([]host.Entry) bool   { return false }

func (g *joined) AppendAll(list []host.Entry) error {
	var plain []host.Entry
	for _, e := range list {
		other := e.Log.(*joined)
		if other.result != nil {
			if err := <-other.result; err != nil {
				return err
			}
		}
		plain = append(plain, host.Entry{Log: other.JointLog, Frame: e.Frame})
	}
	return g.JointLog.AppendAll(plain)
}

func jointNow() msg.Time { return msg.TimeOf(time.Now()) }

// write appends a record, and waits until a commit would have begun.
func (g *joined) write() {
	g.buffer.Append(jointNow(), []byte("record"))
	g.buffer.Set()
	time.Sleep(10 * time.Millisecond)
	synctest.Wait()
}

func (g *joined) want(t *testing.T, frames, failures int) {
	t.Helper()
	synctest.Wait()
	got := 0
	for range g.Frames(1) {
		got++
	}
	if got != frames || len(g.failed) != failures {
		t.Errorf("got %d frames and %d failures, want %d and %d", got, len(g.failed), frames, failures)
	}
}

func joinThree(t *testing.T) (j *driver.Joint, all []*joined) {
	j = driver.NewJoint(jointNow)
	t.Cleanup(j.Wait)
	node := memory.NewCluster(memory.ClusterConfig{Config: memory.Config{Identity: host.Identity{Partitions: 3, Groups: 3}}}).Join(host.NodeID{1}, "")
	for number := range uint16(3) {
		h, err := node.Host(t.Context(), number, 0)
		if err != nil {
			t.Fatal(err)
		}
		epoch, last, err := h.Log().Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		g := &joined{JointLog: h.Log().(host.JointLog), buffer: j.NewBuffer(partition.NewCommitter(epoch, last, 1<<20)), failed: make(chan error, 1)}
		g.driver = driver.New(driver.Config{Buffer: g.buffer, Log: g, Now: jointNow, Failed: func(err error) { g.failed <- err }})
		g.driver.Start()
		t.Cleanup(g.driver.Stop)
		all = append(all, g)
	}
	return j, all
}

func TestCommitThatHangsOrFailsStopsOnlyTiedLogGroups(t *testing.T) {
	for _, result := range []error{nil, errors.New("refused")} {
		synctest.Test(t, func(t *testing.T) {
			j, all := joinThree(t)
			all[0].result = make(chan error)
			all[0].write()
			if !j.Tie(all[0].buffer, 1, 1) || j.Tie(all[0].buffer, 2, 2) {
				t.Error("want a tie with the opening that runs, and with no other")
			}
			all[1].write()
			all[2].write()
			all[1].want(t, 0, 0)
			all[2].want(t, 1, 0)
			if all[0].result <- result; result == nil {
				all[1].want(t, 1, 0)
			} else {
				all[1].want(t, 0, 1)
			}
			all[2].want(t, 1, 0)
		})
	}
}

func TestLogGroupThatStopsWritesItsRecordsOrStopsTheTiedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, all := joinThree(t)
		all[0].buffer.Append(jointNow(), []byte("cause"))
		j.Tie(all[0].buffer, 1, 1)
		all[0].driver.Stop()
		all[0].want(t, 1, 0)
		all[1].want(t, 0, 0)

		all[1].result = make(chan error)
		defer close(all[1].result)
		all[1].write()
		j.Tie(all[1].buffer, 2, 1)
		all[1].driver.Stop()
		all[2].write()
		all[2].want(t, 0, 1)
	})
}

// A node may stop a log group as soon as it has a route, which is before the start of its driver.
func TestDriverThatWasStoppedBeforeItsStartDoesNotKeepTheJointRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := driver.NewJoint(jointNow)
		buffer := j.NewBuffer(partition.NewCommitter(1, host.Frame{}, 1<<20))
		d := driver.New(driver.Config{Buffer: buffer, Log: oneCommit{}, Now: jointNow})
		d.Stop()
		d.Start()
		j.Wait() // synctest reports a deadlock
	})
}

type oneCommit struct{ host.JointLog }

func (oneCommit) Commits() int { return 1 }

func TestLogGroupWithoutRecordsStopsAtOnceAndAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, all := joinThree(t)
		all[0].result = make(chan error)
		j.Tie(all[0].buffer, 1, 1)
		all[0].write() // the commit hangs, and has log group 1 without a frame
		j.Tie(all[2].buffer, 1, 1)
		all[2].write()
		begun := time.Now()
		if all[1].driver.Stop(); time.Since(begun) > 0 {
			t.Errorf("Stop has waited for %v", time.Since(begun))
		}
		close(all[0].result)
		time.Sleep(10 * time.Millisecond)
		all[0].want(t, 1, 0)
		all[2].want(t, 1, 0)
	})
}
