package pools

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Goal: the times and the choices that the simulated worlds do not pin. Method: one table and one worker,
// whose frames pass through their encoding.

const lease = 8 * time.Second

type rig struct {
	now      msg.Time
	table    *Table
	groups   []*Group
	worker   *Worker
	peer     *Peer
	up, down []Frame
	jobs     []*Job   // that have started, and not returned
	events   []string // with their times
	durable  []func(msg.Reply)
}

func newRig(groups, slots int) *rig {
	r := &rig{now: 1}
	r.table = New(Config{Lease: lease, LossesMax: 5, GivenUp: func(*Peer, int) {},
		Activities: []program.Activity{{Name: "a", Pool: "p"}, {Name: "b", Pool: "p"}, {Name: "new", Pool: "p"}, {Name: "single", Pool: "p", Concurrency: 1}}})
	r.worker = NewWorker(WorkerConfig{
		Slots: slots, Activities: r.table.config.Activities, Send: func(_ uint16, f Frame) { r.up = append(r.up, f) }, Exit: func(error) { r.note("exit") },
		Start:     func(j *Job) { r.jobs = append(r.jobs, j); r.note("start %s", j.Target.Key) },
		Interrupt: func(j *Job) { r.note("interrupt %s", j.Target.Key) },
	})
	r.pass(0)
	for n := range groups {
		r.groups = append(r.groups, r.open(n, groups))
	}
	r.connect()
	return r
}

func (r *rig) open(number, groups int) *Group {
	return r.table.Open(GroupConfig{Claim: remote.Claim{Group: uint16(number)}, Groups: groups, Heartbeat: r.noteConsent,
		Place:  func(msg.Ref) (msg.Partition, bool) { return 0, true },
		Waiter: func(durable func(msg.Reply)) msg.Waiter { r.durable = append(r.durable, durable); return nil },
		Done: func(_ msg.Partition, o *msg.TaskOutcome) {
			if o.Err != nil {
				r.note("%s %s", o.Err.Code, o.Target.Key)
			}
			if u := o.Use; u != nil {
				r.note("use %s ended=%v began=%v ago=%v", o.Target.Key, u.Ended, u.Began, u.Ago)
			}
		}})
}

func (r *rig) note(format string, args ...any) {
	r.events = append(r.events, fmt.Sprint(time.Duration(r.now-1), " ", fmt.Sprintf(format, args...)))
}

func (r *rig) connect() {
	hello := &remote.Hello{Session: "w", Pool: "p", Services: []string{"single", "a", "b"}, Slots: uint32(r.worker.config.Slots)}
	r.peer, _ = r.table.Connect(hello, func(f Frame) { r.down = append(r.down, f) })
	for _, g := range r.groups {
		r.worker.Reached(g.Claim, len(r.groups), lease)
	}
	r.pass(0)
}

func (r *rig) cut() {
	r.up, r.down = nil, nil
	r.table.Disconnect(r.peer)
	for _, g := range r.groups {
		r.worker.Lost(g.Group, r.now)
	}
}

// frames returns an empty frame of each type.
func frames() []Frame {
	return []Frame{new(Task), new(Progress), new(Room), new(remote.Report), new(remote.Taken), new(Cancel)}
}

func copyOf(f Frame) Frame {
	all := frames()
	to := all[slices.IndexFunc(all, func(o Frame) bool { return fmt.Sprintf("%T", o) == fmt.Sprintf("%T", f) })]
	if err := codec.Decode("frame", codec.Append(nil, f), to); err != nil {
		panic(err)
	}
	return to
}

// pass lets time pass, in tenths of a second. Frames take no time.
func (r *rig) pass(d time.Duration) {
	for end := r.now.Add(d); ; r.now = r.now.Add(100 * time.Millisecond) {
		r.table.Tick(r.now)
		r.worker.SetTime(r.now)
		for r.worker.Tick(); len(r.up)+len(r.down) > 0; {
			up, down := r.up, r.down
			r.up, r.down = nil, nil
			for _, f := range up {
				r.table.Receive(r.peer, copyOf(f))
			}
			for _, f := range down {
				r.worker.Receive(copyOf(f))
			}
		}
		if r.now >= end {
			return
		}
	}
}

func attemptOf(activity, key string) *msg.TaskRun {
	return &msg.TaskRun{Target: msg.Ref{Kind: "k", Key: key}, Task: msg.Task{Run: 1, Step: 1, Attempt: 1, Activity: activity}}
}

func permitted(key string) *msg.TaskRun {
	r := attemptOf("a", key)
	r.Ticket = &msg.Ticket{Name: msg.TicketName{Run: 2, Step: 1}, TellAfter: time.Second}
	return r
}

func (r *rig) submit(group int, runs ...*msg.TaskRun) {
	for _, run := range runs {
		r.groups[group].Submit(run, r.now)
	}
	r.pass(0)
}

// finish lets the oldest job return.
func (r *rig) finish() {
	j := r.jobs[0]
	r.jobs = r.jobs[1:]
	r.worker.Done(j, &msg.TaskOutcome{Use: &msg.Use{Ended: true, Began: true, Ago: time.Duration(r.now - j.received), Alone: j.stopped}})
	r.pass(0)
}

func (r *rig) expect(t *testing.T, want string) {
	t.Helper()
	if got := strings.Join(r.events, "; "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestWorkerStopsBeforeItsOwnerGivesUp(t *testing.T) {
	r := newRig(1, 1)
	r.submit(0, permitted("x"))
	r.cut()
	r.pass(2 * lease)
	r.expect(t, "0s start x; 8s interrupt x; 10s exit; 12s unavailable x; 12s use x ended=true began=true ago=0s")
}

func TestReportsOfAPermitSurviveABrokenConnection(t *testing.T) {
	r := newRig(1, 1)
	r.submit(0, permitted("x"))
	r.cut()
	r.pass(time.Second)
	r.worker.Done(r.jobs[0], &msg.TaskOutcome{Use: &msg.Use{Began: true, Ago: time.Second, Alone: true}})
	r.pass(time.Second)
	r.connect()
	r.cut()
	r.groups[0].Interrupt(permitted("x").ID())
	r.connect()
	r.cut()
	r.finish()
	r.pass(time.Second)
	r.connect()
	r.expect(t, "0s start x; 2s use x ended=false began=true ago=2s; 2s interrupt x; 3s use x ended=true began=true ago=3s")
	if !r.worker.Idle() || !r.groups[0].Idle() {
		t.Error("an attempt is left")
	}
}

func TestInheritedAttemptsAreAdoptedOrWait(t *testing.T) {
	r := newRig(1, 4)
	r.submit(0, permitted("runs"), permitted("unwanted"))
	r.cut()
	r.groups[0] = r.open(0, 1)
	inherited := []*msg.TaskRun{permitted("runs"), permitted("unwanted"), permitted("gone"), attemptOf("a", "plain")}
	for _, run := range inherited {
		run.Inherited, run.Unwanted = true, run.Target.Key == "unwanted"
	}
	r.submit(0, inherited...)
	r.connect()
	r.pass(2 * lease)
	r.expect(t, "0s start runs; 0s start unwanted; 0s interrupt unwanted; 12s use gone ended=true began=true ago=0s; 12s start plain")
}

func TestWorkerKeepsAnOutcomeUntilItIsDurable(t *testing.T) {
	r := newRig(1, 1)
	r.submit(0, attemptOf("a", "x"))
	r.worker.Drain()
	r.finish()
	if r.pass(lease); r.worker.Drained() {
		t.Fatal("the worker has forgotten the outcome")
	}
	r.durable[0](msg.Reply{})
	if r.pass(time.Second); !r.worker.Drained() {
		t.Error("the worker has not drained")
	}
}

func TestEndOfADrainingWorkerFailsNoAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		stop func(*Worker)
		want string
	}{
		"it announces its exit": {func(w *Worker) { w.Drain(); w.Abort() }, "22s use x ended=true began=true ago=0s"},
		"it is killed before":   {(*Worker).Drain, "32s use x ended=true began=true ago=0s"},
	} {
		t.Run(name, func(t *testing.T) {
			r, suspect := newRig(1, 2), attemptOf("a", "suspect")
			suspect.Task.Err = &msg.Error{Code: msg.CodeUnavailable, Detail: []byte(lossesPrefix + "4}")}
			r.submit(0, permitted("x"), suspect)
			r.pass(time.Second)
			c.stop(r.worker)
			r.pass(19 * time.Second) // the functions run, so their attempts stay
			r.events = nil
			r.table.Disconnect(r.peer)
			r.pass(2 * lease)
			r.expect(t, c.want)
			if next := r.groups[0].lines[0].waiting.First(); next == nil || next.run != suspect {
				t.Errorf("got %+v, want the attempt without a permit in its line", next)
			}
		})
	}
}

func TestLogGroupsTakeTurnsAtAFullWorker(t *testing.T) {
	r := newRig(3, 1)
	for group := range 3 {
		for n := range 3 - group {
			r.submit(group, attemptOf("a", fmt.Sprint(group, "-", n)))
		}
	}
	for range 6 {
		r.finish()
	}
	if r.expect(t, "0s start 0-0; 0s start 1-0; 0s start 2-0; 0s start 0-1; 0s start 1-1; 0s start 0-2"); r.worker.shared {
		t.Error("the slots of an idle worker are shared")
	}
}

func TestAttemptThatNoWorkerTakesDelaysNoOtherAndEndsAtItsDeadline(t *testing.T) {
	r, lacking := newRig(1, 3), attemptOf("new", "lacking")
	lacking.Task.Deadline = r.now.Add(time.Second)
	r.submit(0, lacking, attemptOf("single", "first"), attemptOf("single", "second"), attemptOf("a", "other"))
	if p := r.table.Status()[0]; p.Running != 2 || p.Waiting != 2 || !slices.Equal(p.Unserved, []string{"new"}) {
		t.Errorf("got %+v", p)
	}
	r.pass(2 * time.Second)
	r.finish()
	r.expect(t, "0s start first; 0s start other; 1s deadline_exceeded lacking; 2s start second")
}

func TestWorkerThatNeverReportsDelaysAdoptionForABoundedTime(t *testing.T) {
	r, run := newRig(1, 1), attemptOf("a", "x")
	run.Inherited = true
	r.submit(0, run)
	for range 7 {
		r.table.Connect(&remote.Hello{Session: "mute", Pool: "p", Slots: 1}, func(Frame) {})
		r.pass(lease)
	}
	r.expect(t, "48s start x")
}

func TestConcurrencyCountsOverAllLogGroups(t *testing.T) {
	r := newRig(2, 2)
	r.submit(0, attemptOf("single", "first"))
	r.submit(1, attemptOf("single", "second"), attemptOf("single", "third"))
	r.submit(1, attemptOf("a", "other"))
	r.finish()
	r.pass(time.Second)
	r.finish()
	r.finish()
	r.expect(t, "0s start first; 0s start other; 0s start second; 1s start third")
}

func TestLogGroupsTakeTurnsAtAConcurrencyUnlessOneIsUrgent(t *testing.T) {
	for priority, want := range []string{"0s start a1; 0s start b1; 0s start a2; 0s start b2", "0s start a1; 0s start a2; 300ms start b1; 300ms start b2"} {
		r := newRig(2, 8)
		for n, key := range []string{"a1", "a2", "b1", "b2"} {
			run := permitted(key)
			run.Task.Activity, run.Ticket.Queue, run.Ticket.Priority = "single", "q", int64(-priority*(n/2))
			r.submit(n/2, run)
		}
		for range 3 {
			if len(r.jobs) == 0 {
				r.pass(offerTime)
			}
			r.finish()
		}
		r.events = slices.DeleteFunc(r.events, func(e string) bool { return strings.Contains(e, "use") })
		r.expect(t, want)
	}
}

func TestWaitForAConcurrencyNamesAHolderOfTheSameActivity(t *testing.T) {
	r, next := newRig(1, 8), attemptOf("single", "next")
	r.submit(0, attemptOf("a", "unrelated"))
	r.pass(time.Second)
	r.submit(0, attemptOf("single", "holder"), next)
	steps := []msg.Pending{{Step: 1, Obstacle: msg.ObstacleRuns, Task: &next.Task}}
	r.groups[0].Explain(next.Target, 1, steps)
	if got := steps[0].Holders; len(got) != 1 || got[0].Holder.Workflow.Key != "holder" {
		t.Errorf("got %+v, want the holder", got)
	}
}

// FuzzFrames gives a frame to both sides while attempts run and wait. Neither may panic.
func FuzzFrames(f *testing.F) {
	token := Token(permitted("x"), 0, 2)
	for n, frame := range []Frame{&Task{Token: token + 1, Suspect: true}, &Progress{Token: token, Answered: true, Ended: true, Err: msg.Invalid("x")},
		&Room{Group: 1, Slots: 9, Shared: true, Ranks: []Rank{{"q", -1}}}, &remote.Report{Live: []remote.Attempt{{Token: 7}}}, &remote.Taken{Tokens: []uint64{token}}, &Cancel{Token: token, Requested: true}} {
		f.Add(uint8(n), codec.Append(nil, frame))
	}
	f.Fuzz(func(_ *testing.T, kind uint8, body []byte) {
		frame := frames()[int(kind)%len(frames())]
		if codec.DecodeKnown("frame", body, frame) != nil {
			return
		}
		r := newRig(2, 2)
		r.submit(0, permitted("x"))
		r.submit(1, attemptOf("a", "y"), attemptOf("a", "z"))
		r.table.Receive(r.peer, frame)
		r.worker.Receive(frame)
		r.cut()
		r.connect()
		r.finish()
	})
}
