package engine

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/openrows"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the timers, the waiting work and the overview are the same with the index of open work as without it, and read
// no idle instance. Method: one partition with random changes, held batches and crashes, and counts of the rows read.

// listOpen returns the sum of all slices of a survey of timers or items.
func (r *rig) listOpen(q msg.Survey) *scan.Sum {
	sum := &scan.Sum{Survey: q}
	for more := true; more; more = q.From.Kind != "" {
		a := &caller{}
		r.step(0, msg.Command{Kind: msg.CommandRequest, Request: q.Request(), Waiter: a})
		sum.Add(a.reply(r.t).Findings)
		q.From = a.reply(r.t).Findings.Next
	}
	sum.Cut()
	return sum
}

// countSnapshotReads lets the disk count the reads of the indexes, until the next batch is written.
func (r *rig) countSnapshotReads() { r.partitions[0].cache.snapshot = r.disks[0] }

func (r *rig) remind(key string, after ...time.Duration) {
	var o msg.Outcome
	for n, d := range after {
		o.Remind = append(o.Remind, msg.Reminder{Name: fmt.Sprint("r", n), Handler: "add", Due: r.now.Add(d)})
	}
	r.apply(key, o)
}

func (r *rig) sendLater(key string, after time.Duration) {
	r.request(msg.Request{Operation: msg.OperationSubmit, Target: ref(key), Handler: "add", NotBefore: r.now.Add(after)})
}

// changeSomeOpenWork changes a run, or the reminders, the inbox, the activities or the existence of an entity.
func (r *rig) changeSomeOpenWork(random *rand.Rand) {
	key, later := fmt.Sprint(random.IntN(16)), time.Duration(1+random.IntN(40))*time.Minute
	switch random.IntN(10) {
	case 0:
		r.remind(key, later, later, 2*later)
	case 1:
		var many []time.Duration
		for n := range openrows.TimesMax + random.IntN(2) {
			many = append(many, 100*time.Hour+time.Duration(n))
		}
		r.remind(key, many...)
	case 2:
		r.sendLater(key, later)
	case 3:
		r.request(msg.Request{Operation: msg.OperationDelete, Target: ref(key)})
	case 4:
		r.request(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("late" + key), Handler: msg.HandlerRun, NotBefore: r.now.Add(later), Payload: body("[]")})
	default:
		r.changeSomeRun(random)
	}
}

func (r *rig) wantRightOpenIndex(when string) (compared int) {
	r.t.Helper()
	compared, err := CheckOpenIndex(r.partitions[0])
	if err != nil {
		r.t.Fatalf("%s: %v", when, err)
	}
	r.wantRightIndex(when) // for the overview
	return compared
}

// TestIndexOfOpenWorkAgreesWithTheInstances begins with data of format 7 in odd seeds. The index is then built
// beside the changes and the crashes.
func TestIndexOfOpenWorkAgreesWithTheInstances(t *testing.T) {
	for seed := range uint64(6) {
		random := rand.New(rand.NewPCG(seed, 2))
		r, d := newRowsRig(t, Limits{WorkflowRetention: time.Hour})
		if seed%2 == 1 {
			r.useFormat7("mixed") // It has forty changes of changeSomeOpenWork.
			r.restart(nil)
		}
		r.unverified = true
		d.keep = []int{0, 8 << 10, math.MaxInt}[seed%3]
		compared := 0
		for step := range 100 {
			when := fmt.Sprintf("seed %d, step %d", seed, step)
			r.changeSomeOpenWork(random)
			switch random.IntN(12) {
			case 0:
				r.restart(nil)
			case 1, 2:
				r.saveAll()
			case 3:
				d.stuck = true
				r.saveAll()
				r.wantRightOpenIndex(when + ", before a batch is written")
				d.stuck = false
			}
			compared = r.wantRightOpenIndex(when)
		}
		if compared == 0 {
			t.Errorf("seed %d: got no timers and no items in an index with state %d, want some in a complete one", seed, r.partitions[0].cache.openIndex.State)
		}
	}
}

func TestOlderDataListsAllOpenWorkBeforeDuringAndAfterTheBuildOfItsIndex(t *testing.T) {
	r, d := newRowsRig(t, Limits{WorkflowRetention: time.Hour})
	r.useFormat7("timers") // It has 30 entities, ten reminders and ten delayed messages.
	wantText(t, "rows of the index", "0", d.count(rows.TableOpen))
	r.restart(nil)
	wantWhole := func(when string) {
		t.Helper()
		timers, items := r.listOpen(msg.Survey{Subject: msg.SubjectTimers, Limit: 50}), r.listOpen(msg.Survey{Subject: msg.SubjectWaiting, Limit: 50})
		overview, _ := r.gather(msg.Survey{Subject: msg.SubjectOverview, FromIndex: true})
		wantText(t, "timers, items and entities "+when, "20 20 10 10 30", timers.Total, len(timers.Rows), items.Total, len(items.Rows), overview.Tallies[0].Count)
	}

	crashes := 0
	for ; r.partitions[0].cache.openIndex.State != runrows.Complete && crashes < 30; crashes++ {
		wantWhole("during the build")
		r.advance(wakePause)
		r.saveAll()
		r.restart(nil)
	}

	wantWhole("after the build")
	wantText(t, "crashes, compared rows and rows of the index", "true 30 30", crashes > 1, r.wantRightOpenIndex("after the build"), d.count(rows.TableOpen))
}

func TestTimersWaitingWorkAndOverviewReadNoMoreRowsAmongMoreInstances(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.unverified = true
	created := 0
	measure := func(instances int) (reads []int) {
		for ; created < instances; created++ {
			key := fmt.Sprint(created)
			r.remind(key, time.Hour)
			r.sendLater(key, time.Hour)
			r.startFlow(key, action{Do: []string{"call", "sleep"}[created%2], Name: "x", For: time.Hour})
		}
		r.saveAll()

		r.countSnapshotReads()
		d.blocked = nil
		for _, q := range []msg.Survey{
			{Subject: msg.SubjectTimers}, {Subject: msg.SubjectTimers, Conditions: 1 << msg.ConditionTimer},
			{Subject: msg.SubjectWaiting}, {Subject: msg.SubjectWaiting, Descending: true},
		} {
			q.Limit, d.read = 5, 0
			first := r.listOpen(q)
			q.After = first.Rows[4].Place
			second := r.listOpen(q)
			wantText(t, "rows of two pages, and whether the total has more", "5 5 true", len(first.Rows), len(second.Rows), first.Total >= instances/2)
			reads = append(reads, d.read, first.Examined+second.Examined)
		}
		d.read = 0
		overview, _ := r.gather(msg.Survey{Subject: msg.SubjectOverview, FromIndex: true})
		wantText(t, "reads within steps", "0", len(d.blocked))
		return append(reads, d.read, overview.Examined)
	}

	if few, many := measure(40), measure(200); !slices.Equal(few, many) {
		t.Errorf("got %v rows read and examined among few instances, and %v among many; want the same", few, many)
	}
}

func TestUpdateWritesNoRowOfTheIndexOfOpenWork(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.mustCall("idle", "add")
	r.remind("reminded", time.Hour)
	r.saveAll()

	for _, key := range []string{"idle", "reminded"} {
		d.written = 0
		r.mustCall(key, "add")
		r.saveAll()
		wantText(t, "rows written for "+key+": its own and the head", "2", d.written)
	}
}

// TestPageOfTimersHasNoGapIfItsFirstTimerEndsDuringTheLoad changes an instance between the read of the index and the slice.
func TestPageOfTimersHasNoGapIfItsFirstTimerEndsDuringTheLoad(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	for n, key := range []string{"a", "b", "c"} {
		r.remind(key, time.Duration(n+1)*time.Minute)
	}
	r.withRoom().mustCall("a", "get")
	r.saveAll()

	q := msg.Survey{Subject: msg.SubjectTimers, Limit: 1}
	a := &caller{}
	d.late = func(*Load) bool { return true }
	r.stepOnly(0, msg.Command{Kind: msg.CommandRequest, Request: q.Request(), Waiter: a})
	r.advance(time.Minute + time.Second)
	d.late = nil
	r.drain()

	q.From = a.reply(t).Findings.Next
	rest := r.listOpen(q)
	wantText(t, "rows of the first slice, the first timer and the total", "0 b 2", len(a.reply(t).Findings.Rows), rest.Rows[0].Ref.Key, rest.Total)
}

func TestSearchForDeferredItemsExaminesNoOtherWaitingWork(t *testing.T) {
	asked := flow
	asked.Handlers = append(slices.Clone(flow.Handlers), msg.Handler{Name: "quote", Mode: msg.ModeSignal, Replies: true})
	r := newRig(t, 1, Limits{}, machine(), asked)
	r.unverified = true
	r.program[msg.HandlerRun] = interpret
	r.program["job"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Defer: true} }
	for n := range 40 {
		r.startFlow(fmt.Sprint(n), action{Do: "activity", Name: "pay"})
	}
	r.submit("a", "job", "1")
	r.request(msg.Request{Operation: msg.OperationAsk, Target: flowRef("7"), Handler: "quote", Identity: msg.Identity{IdempotencyKey: "k"}})
	r.saveAll()

	for kind, want := range map[string]string{"": "2 2", asked.Name: "1 1", machine().Name: "1 1"} {
		got := r.listOpen(msg.Survey{Subject: msg.SubjectWaiting, Kind: kind, Conditions: 1 << msg.ObstacleDeferred, Until: r.now, Limit: 1})
		wantText(t, "deferred items and examined instances of the kind "+kind, want, got.Total, got.Examined)
	}
	r.wantRightOpenIndex("with deferred items")
}

// TestFiltersAndActivitiesExamineOnlyTheirInstances has delayed work, sleeping runs and idle entities beside them.
func TestFiltersAndActivitiesExamineOnlyTheirInstances(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.unverified = true
	retry := func(key string) {
		r.apply(key, msg.Outcome{Tasks: []msg.Task{{Step: 1, Activity: "pay", Silent: true, Retry: msg.Retry{First: time.Hour, Max: time.Hour}}}})
		r.performed("pay", busyWith(errBusy))
	}
	for n := range 30 {
		key := fmt.Sprint(n)
		r.mustCall("idle"+key, "add")
		r.sendLater(key, time.Hour)
		r.startFlow(key, action{Do: "sleep", For: time.Hour})
		r.request(msg.Request{Operation: msg.OperationSubmit, Target: flowRef("late" + key), Handler: msg.HandlerRun, NotBefore: r.now.Add(time.Hour), Payload: body("[]")})
	}
	retry("3")
	retry("early")
	beforeMessage := r.now
	r.advance(time.Second)
	r.sendLater("early", time.Hour)
	r.saveAll()

	const retrying = 1 << msg.ObstacleRetry
	for _, c := range []struct {
		survey msg.Survey
		want   string
	}{
		{msg.Survey{Subject: msg.SubjectTimers, Key: "7"}, "2 2"},
		{msg.Survey{Subject: msg.SubjectWaiting, Key: "3"}, "2 2"}, // the run with that id has no item
		{msg.Survey{Subject: msg.SubjectWaiting, Conditions: retrying}, "2 2"},
		{msg.Survey{Subject: msg.SubjectWaiting, Conditions: retrying, Until: beforeMessage}, "2 2"},
		{msg.Survey{Subject: msg.SubjectWaiting, Conditions: 1 << msg.ObstaclePaused}, "0 32"}, // a delayed start can be paused
		{msg.Survey{Subject: msg.SubjectWaiting, Conditions: 1 << msg.ObstacleTime}, "61 61"},
		{msg.Survey{Subject: msg.SubjectActivities}, "2 2"},
	} {
		d.blocked = nil
		got := r.listOpen(c.survey)
		wantText(t, fmt.Sprintf("rows, examined instances and reads within steps of %+v", c.survey), c.want+" 0", got.Total, got.Examined, len(d.blocked))
	}

	r.countSnapshotReads()
	d.read = 0
	r.listOpen(msg.Survey{Subject: msg.SubjectTimers, Key: "none"})
	wantText(t, "rows read for a key: one for each kind", "2", d.read)
}

// TestSurveyOfActivitiesIncludesTheHiddenKinds has kinds on both sides of them. The index has no rows for their tasks.
func TestSurveyOfActivitiesIncludesTheHiddenKinds(t *testing.T) {
	var kinds []msg.Kind
	for _, name := range []string{"Upper", `\hidden`, "lower"} {
		kind := thing("do", "add")
		kind.Name = name
		kinds = append(kinds, kind)
	}
	r := newRig(t, 1, Limits{}, kinds...)
	r.program["add"] = add
	r.program["do"] = func(t *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Root: add(t).Root, Version: 1, Tasks: []msg.Task{{Step: 1, Activity: "pay", Silent: true}}}
	}

	for _, kind := range kinds {
		for n := range 20 {
			r.call(msg.Request{Target: msg.Ref{Kind: kind.Name, Key: fmt.Sprint(n)}, Handler: []string{"do", "add"}[n%2], Hidden: kind.Hidden()})
		}
		r.wantRightOpenIndex("with unsaved tasks of " + kind.Name)
		r.saveAll()
	}

	for kind, want := range map[string]string{"": "30 40", "Upper": "10 10", `\hidden`: "10 20", "lower": "10 10"} {
		got := r.listOpen(msg.Survey{Subject: msg.SubjectActivities, Kind: kind})
		wantText(t, "instances with tasks, and examined ones, of the kind "+kind, want, got.Total, got.Examined)
	}
}

// TestErasureLeavesNoRowInTheIndexOfOpenWork includes the rows without a time, which no total of a list shows.
func TestErasureLeavesNoRowInTheIndexOfOpenWork(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	many := make([]time.Duration, openrows.TimesMax+1)
	for n := range many {
		many[n] = time.Hour + time.Duration(n)
	}
	r.remind("a", many...)
	r.remind("b", time.Hour)
	r.sendLater("b", time.Hour)
	r.apply("c", msg.Outcome{Tasks: []msg.Task{{Step: 1, Activity: "pay", Silent: true, Retry: msg.Retry{First: time.Hour, Max: time.Hour}}}})
	r.performed("pay", busyWith(errBusy))
	r.startFlow("w", action{Do: "sleep", For: time.Hour})
	r.saveAll()
	r.restart(nil)
	wantText(t, "rows of a, b, c and w", "7", d.count(rows.TableOpen))

	for _, target := range []msg.Ref{ref("a"), ref("b"), ref("c"), flowRef("w")} {
		step, _ := json.Marshal(msg.ErasureStep{Action: msg.ErasureRemove})
		want(t, r.call(msg.Request{Operation: msg.OperationErase, Target: target, Payload: msg.Payload{Body: step}}), "")
	}
	r.restart(nil)
	r.saveAll()
	wantText(t, "rows after the erasure", "0", d.count(rows.TableOpen))
	r.wantRightOpenIndex("after the erasure")
}
