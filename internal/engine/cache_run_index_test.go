package engine

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// ScanBack counts its rows, as Scan does.
func (d *disk) ScanBack(from, before string, yield func(key, value []byte) bool) error {
	return d.Memory.ScanBack(from, before, func(key, value []byte) bool { d.read++; return yield(key, value) })
}

// dropRunIndex replaces the rows of a rig's only partition by rows without an index of runs, as data from before
// format 6 has them. The partition needs a restart afterwards.
func (r *rig) dropRunIndex() {
	r.t.Helper()
	d := r.disks[0]
	d.Memory = rows.Memory{}
	p := r.rebuild(0) // only a recovery or a step would begin the index
	if err := p.cache.save().Write(d, d.Write); err != nil {
		r.t.Fatal(err)
	}
}

// gather returns the sum of all slices of a survey, and reports whether the index has answered.
func (r *rig) gather(q msg.Survey) (sum *scan.Sum, fromIndex bool) {
	sum = &scan.Sum{Survey: q}
	for more := true; more; more = q.From.Kind != "" {
		reply := r.survey(q)
		if reply.Read != nil {
			reply = reply.Read()
		}
		if reply.Err != nil {
			r.t.Fatal(reply.Err)
		}
		sum.Add(reply.Findings)
		q.From, q.FromIndex = reply.Findings.Next, reply.Findings.FromIndex
		q.FromCounts = reply.Findings.FromCounts
	}
	sum.Cut()
	return sum, q.FromIndex
}

// wantRightIndex compares the index with the runs, and requests that ask for it with those that do not.
func (r *rig) wantRightIndex(when string) {
	r.t.Helper()
	if _, err := CheckRunIndex(r.partitions[0]); err != nil {
		r.t.Fatalf("%s: %v", when, err)
	}
	for _, q := range []msg.Survey{{Subject: msg.SubjectOverview}, {Subject: msg.SubjectRuns, Counted: true, Descending: true, Limit: 5}} {
		want, _ := r.gather(q)
		q.FromIndex = true
		got, _ := r.gather(q)
		if a, b := findingsText(&got.Findings), findingsText(&want.Findings); a != b {
			r.t.Fatalf("%s: got\n%s\nwant\n%s", when, a, b)
		}
	}
}

func (r *rig) indexState() runrows.State { return r.partitions[0].cache.runIndex.State }

// changeSomeRun begins, continues, pauses, parks, ends, restarts or erases one of some runs. The request may be refused.
func (r *rig) changeSomeRun(random *rand.Rand) {
	id := fmt.Sprint(random.IntN(24))
	operations := []msg.Operation{msg.OperationPause, msg.OperationResume, msg.OperationCancel, msg.OperationTerminate, msg.OperationErase}
	switch random.IntN(11) {
	case 0:
		r.request(msg.Request{Operation: operations[random.IntN(len(operations))], Target: flowRef(id), Mode: msg.ModeWorkflow})
	case 1:
		r.request(msg.Request{Operation: msg.OperationSubmit, Target: flowRef(id), Handler: "ping"})
	case 2:
		r.request(msg.Request{Operation: msg.OperationRestart, Target: flowRef(id), Mode: msg.ModeWorkflow})
	case 3:
		r.advance(time.Duration(random.IntN(20)) * time.Minute)
	case 4:
		r.ask(id, "add")
	case 5:
		r.startFlow(id, action{Do: "activity", Name: "pay", Task: msg.Task{Retry: msg.Retry{First: 10 * time.Minute, Max: time.Hour}}})
		if len(r.tasks) > 0 {
			r.performed("pay", busyWith(errBusy))
		}
	case 6:
		r.program[msg.HandlerRun] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Fault: "the journal does not fit", Park: true} }
		r.startFlow(id)
		r.program[msg.HandlerRun] = interpret
	default:
		r.startFlow(id, action{Do: []string{"call", "fail", "await", "sleep"}[random.IntN(4)], Name: "x", For: 10 * time.Minute})
	}
}

// TestIndexOfRunsAgreesWithTheRuns changes runs at random, also while batches are held back, and crashes. In odd seeds
// the data loses its index midway, which is then built beside the changes.
func TestIndexOfRunsAgreesWithTheRuns(t *testing.T) {
	for seed := range uint64(6) {
		random := rand.New(rand.NewPCG(seed, 1))
		r, d := newRowsRig(t, Limits{WorkflowRetention: time.Hour})
		d.keep = []int{0, 8 << 10, math.MaxInt}[seed%3]
		for step := range 120 {
			r.changeSomeRun(random)
			if step == 50 && seed%2 == 1 {
				r.dropRunIndex()
				r.restart(nil)
			}
			switch random.IntN(12) {
			case 0:
				r.restart(nil)
			case 1, 2:
				r.saveAll()
			case 3:
				d.stuck = true
				r.saveAll()
				r.wantRightIndex(fmt.Sprintf("seed %d, step %d, before a batch is written", seed, step))
				d.stuck = false
			}
			r.wantRightIndex(fmt.Sprintf("seed %d, step %d", seed, step))
		}
		if runs, _ := CheckRunIndex(r.partitions[0]); runs == 0 {
			t.Errorf("seed %d: got no runs in an index with state %d, want some in a complete one", seed, r.indexState())
		}
	}
}

func TestIndexOfRunsIsBuiltForOlderDataAndSurvivesCrashes(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	for n := range 20 {
		r.startFlow(fmt.Sprint(n), action{Do: []string{"call", "fail", "await"}[n%3], Name: "x"})
	}
	r.dropRunIndex()
	wantText(t, "rows in the older format", "0", d.count('r'))
	crashes := 0
	for r.restart(nil); r.indexState() != runrows.Complete && crashes < 20; crashes++ {
		r.advance(wakePause)
		r.wantRightIndex("during the build")
		r.saveAll()
		r.restart(nil)
	}
	runs, err := CheckRunIndex(r.partitions[0])
	wantText(t, "crashes, runs and rows", "true 20 <nil> 20", crashes > 1, runs, err, d.count('r'))
}

// TestIndexOfRunsFollowsANewRecord opens older data, and stays idle. A restore takes rows for as old as their last
// record, and an older release would open them.
func TestIndexOfRunsFollowsANewRecord(t *testing.T) {
	for _, saved := range []bool{false, true} {
		r, d := newRowsRig(t, Limits{})
		r.withRoom().startFlow("w")
		last := r.partitions[0].Index()
		if saved {
			r.dropRunIndex()
		} else {
			d.Memory = rows.Memory{}
		}

		r.restart(nil)
		for range 3 {
			r.saveAll()
			r.advance(wakePause)
		}

		wantText(t, fmt.Sprintf("saved %t: rows of the index, and new records in the rows", saved),
			"1 1", d.count('r'), r.partitions[0].cache.savedIndex-last)
	}
}

func TestIndexOfRunsNeedsNoRecordInNewData(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	wantText(t, "complete, and records", "true 0", r.indexState() == runrows.Complete, r.partitions[0].Index())
}

// TestBatchReadsFewJournalsOfFailedRuns lets runs with long journals fail before the index is built, and after it.
func TestBatchReadsFewJournalsOfFailedRuns(t *testing.T) {
	const runs, runsPerBatch = 12, 3 // a page of the rig has as many
	for _, indexed := range []bool{false, true} {
		r, d := newRowsRig(t, Limits{})
		r.withRoom().unverified = true
		r.program[msg.HandlerRun] = func(turn *msg.Turn) *msg.Outcome {
			if turn.Deliveries[0].Kind != msg.DeliveryStart {
				return &msg.Outcome{Run: turn.Run, Ended: true, Err: &msg.Error{Code: "refused", Class: msg.ClassConflict}}
			}
			long := msg.Step{Kind: msg.StepLocal, Output: msg.Payload{Body: make([]byte, batchBytes/runsPerBatch)}}
			return &msg.Outcome{Run: turn.Run, Steps: []msg.Step{long}}
		}
		for n := range runs {
			r.startFlow(fmt.Sprint(n))
		}
		r.saveAll()
		most := 0
		measure := func() {
			if c := r.partitions[0].cache; c.runIndex.State != runrows.Absent {
				most = max(most, len(c.changed))
			}
		}
		for n := range runs {
			r.request(msg.Request{Operation: msg.OperationSubmit, Target: flowRef(fmt.Sprint(n)), Handler: "ping"})
			measure()
		}
		r.saveAll()
		if !indexed {
			r.dropRunIndex()
		}
		r.restart(nil)
		for range runs {
			r.advance(wakePause)
			measure()
		}
		r.saveAll()
		wantText(t, "status, and rows of the index", fmt.Sprint("failed ", runs), r.describe("0").Status, d.count('r'))
		if most > runsPerBatch {
			t.Errorf("indexed %t: got %d failed runs that wait for one batch, want at most %d", indexed, most, runsPerBatch)
		}
	}
}

// TestPagesReadAsManyRowsAmongTenTimesTheRuns has three failed runs and three that wait among the completed ones.
func TestPagesReadAsManyRowsAmongTenTimesTheRuns(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.unverified = true
	for n := range 6 {
		r.startFlow(fmt.Sprint("rare", n), action{Do: []string{"fail", "await"}[n%2], Name: "x"})
	}
	started := 0
	measure := func(runs int) (reads []int, all int) {
		for ; started < runs; started++ {
			r.startFlow(fmt.Sprint(started))
		}
		r.saveAll()
		read := func(q msg.Survey) *scan.Sum {
			q.FromIndex, d.read = true, 0
			sum, fromIndex := r.gather(q)
			if !fromIndex {
				t.Fatalf("the index has not answered %+v", q)
			}
			return sum
		}
		page := msg.Survey{Subject: msg.SubjectRuns, Counted: true, Descending: true, Limit: 10}
		named, failed, pinned := page, page, page
		named.Kind, failed.Conditions = "flow", 1<<msg.ConditionFailed
		pinned.Until, pinned.Conditions = r.now, 1<<msg.ConditionCompleted
		for _, q := range []msg.Survey{page, named, failed, pinned, {Subject: msg.SubjectOverview}} {
			read(q)
			reads = append(reads, d.read)
		}
		listed := 0
		for rows := read(page).Rows; len(rows) > 0; rows = read(page).Rows {
			listed += len(rows)
			all += d.read
			page.After = rows[len(rows)-1].Place
		}
		wantText(t, "listed runs", fmt.Sprint(runs+6), listed)
		return reads, all
	}
	few, fewAll := measure(60)
	many, manyAll := measure(600)
	if !slices.Equal(few, many) || manyAll > 11*fewAll {
		t.Errorf("got %v and %v rows for pages, and %d and %d for all; want the same, and at most 11 times as many", few, many, fewAll, manyAll)
	}
}

// expiredRun returns a partition whose only run was in the index, and is deleted.
func expiredRun(t *testing.T) *Partition {
	r, _ := newRowsRig(t, Limits{WorkflowRetention: time.Hour})
	r.startFlow("w")
	r.saveAll()
	r.advance(2 * time.Hour)
	r.saveAll()
	return r.partitions[0]
}

func TestExpiredRunLeavesTheIndex(t *testing.T) {
	p := expiredRun(t)
	runs, err := CheckRunIndex(p)
	groups, counted := p.cache.runIndex.Size()
	wantText(t, "runs, groups and their rows", "0 <nil> 0 0", runs, err, groups, counted)
}
