package engine

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: rows leave memory and come back unnoticed. Method: a partition that evicts at every chance, on a disk whose
// loads and batches the test holds back.

// cacheRules has a scene for each rule of the cache, with its result, and the planted bug that changes it.
var cacheRules = []struct {
	name   string
	mutant invariant.Mutant
	want   string
	scene  func(r *rig, d *disk) string
}{
	{"a failed load is no absent row", invariant.MissAsAbsent, "[unavailable] [1]", func(r *rig, d *disk) string {
		r.ask("a", "add")
		d.broken = true
		refused := r.ask("a", "add")
		d.broken = false
		return fmt.Sprint(refused, r.ask("a", "get"))
	}},
	{"a batch outdates a load", invariant.KeepStaleLoad, "[2]", func(r *rig, d *disk) string {
		r.apply("a", msg.Outcome{Remind: []msg.Reminder{{Name: "n", Handler: "add", Due: r.now.Add(time.Second)}}})
		d.late = func(l *Load) bool { return strings.Contains(l.Key(), "slow") }
		r.request(msg.Request{Target: ref("slow"), Handler: "get", Identity: session(1, 1)})
		behind := r.request(msg.Request{Target: ref("a"), Handler: "get", Identity: session(1, 2)})
		r.advance(time.Second)
		d.late = nil
		r.drain()
		return behind.String()
	}},
	{"a row stays until it is written", invariant.EvictUnsaved, "[1] [2] [2]", func(r *rig, d *disk) string {
		d.stuck = true
		return fmt.Sprint(r.ask("a", "add"), r.ask("a", "add"), r.ask("a", "get"))
	}},
	{"a row stays while a page is loaded", invariant.EvictUnderPage, "[a,b]", func(r *rig, d *disk) string {
		r.ask("a", "add")
		d.stuck = true
		r.ask("b", "add")
		d.late = func(*Load) bool { return true }
		list := r.request(msg.Request{Operation: msg.OperationList, Target: ref(""), Limit: 10})
		d.stuck = false
		r.drain()
		d.late = nil
		r.drain()
		return list.String()
	}},
	{"requests keep their order", invariant.OvertakeHeld, "[3] [4]", func(r *rig, d *disk) string {
		r.askOnce("a", "first")
		r.holding["a"] = true
		r.ask("a", "add")
		d.late = func(*Load) bool { return true }
		one, two := r.askOnce("a", "second"), r.ask("a", "add")
		d.late = nil
		r.finishHeld("a")
		return fmt.Sprint(one, two)
	}},
	{"a reminder wakes its entity", invariant.ForgetDue, "0 0 2", func(r *rig, _ *disk) string {
		r.apply("a", msg.Outcome{Remind: []msg.Reminder{{Name: "n", Handler: "add", Due: r.now.Add(time.Hour)}}})
		s := r.stats()
		r.advance(time.Hour)
		return fmt.Sprint(s.Cached, s.Timers, len(r.turns))
	}},
	{"a read restarts the TTL", invariant.ForgetUse, "0 1 0", func(r *rig, _ *disk) string {
		r.setTTL(time.Hour)
		r.ask("a", "add")
		r.advance(5 * time.Minute) // a later read would write a record
		r.ask("a", "get")
		r.advance(59 * time.Minute)
		s := r.stats()
		r.advance(time.Minute)
		return fmt.Sprint(s.Cached, s.Entities, r.stats().Entities)
	}},
	{"locks are there at a start", invariant.ForgetPins, "1 1", func(r *rig, _ *disk) string {
		r.submitFlow("w", locks("a"), action{Do: "await"})
		r.saveAll()
		cached := r.stats().Cached
		r.restart(nil)
		return fmt.Sprint(cached, r.stats().Locked)
	}},
	{"a shorter TTL counts, also after a crash in its review", invariant.KeepLifetimes, "true 20 0", func(r *rig, _ *disk) string {
		r.setTTL(10 * time.Hour)
		for n := range 20 {
			r.ask(fmt.Sprint(n), "add")
		}
		r.setTTL(time.Hour)
		return r.crashInReview(func() int { return r.stats().Entities })
	}},
	{"a shorter retention counts, also after a crash in its review", invariant.KeepLifetimes, "true 20 0", func(r *rig, d *disk) string {
		for n := range 20 {
			r.startFlow(fmt.Sprint(n))
		}
		r.config.Limits.WorkflowRetention = time.Hour
		r.restart(nil)
		return r.crashInReview(func() int { return d.count(rows.TableInstance) })
	}},
	{"a cleared map loses its rows", invariant.KeepClearedRows, "30 20", func(r *rig, d *disk) string {
		r.apply("a", msg.Outcome{Changes: puts(0, 30)})
		before := d.count(rows.TableEntry)
		r.apply("a", msg.Outcome{Changes: append([]msg.Change{{Kind: msg.ChangeClear, Field: "m"}}, puts(30, 50)...)})
		return fmt.Sprint(before, d.count(rows.TableEntry))
	}},
	{"a view loses the rows of a stored map at once", invariant.ShowPurgedRows, "[] 30", func(r *rig, d *disk) string {
		r.useIndex("thing", "m", "1")
		r.apply("a", msg.Outcome{Changes: puts(0, 30)})
		d.stuck = true
		r.apply("a", msg.Outcome{Delete: true})
		return fmt.Sprint(r.found("g"), " ", d.count(rows.TableView))
	}},
	{"a feed carries deletions", invariant.ForgetFeedDeletion, "30 0", func(r *rig, _ *disk) string {
		r.useIndex("thing", "m", "1")
		r.apply("a", msg.Outcome{Changes: puts(0, 30)})
		m := mirror{rows: map[string][]byte{}}
		before := len(m.caughtUp(r))
		r.apply("a", msg.Outcome{Delete: true})
		return fmt.Sprint(before, len(m.caughtUp(r)))
	}},
}

// setTTL starts the rig again with a TTL for things.
func (r *rig) setTTL(ttl time.Duration) {
	r.config.Kinds = slices.Clone(r.config.Kinds)
	r.config.Kinds[0].IdleTTL = ttl
	r.restart(nil)
}

// crashInReview returns whether a review went on at a crash, and a count before and after the first hour.
func (r *rig) crashInReview(count func() int) string {
	r.advance(2 * wakePause)
	r.saveAll()
	reviews := r.partitions[0].cache.reviewFrom != ""
	r.restart(nil)
	r.advance(time.Second)
	r.advance(59 * time.Minute)
	before := count()
	r.advance(time.Minute)
	r.advance(time.Second) // a partition above its budget wakes slowly
	return fmt.Sprint(reviews, before, count())
}

func TestRulesOfTheCacheHold(t *testing.T) {
	for _, rule := range cacheRules {
		t.Run(rule.name, func(t *testing.T) {
			r, d := newRowsRig(t, Limits{})
			if got := rule.scene(r, d); got != rule.want {
				t.Errorf("got %s, want %s", got, rule.want)
			}
			r.sameAsLog()
		})
	}
}

func wantText(t *testing.T, what, want string, got ...any) {
	t.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
		t.Fatalf("%s: got %s, want %s", what, text, want)
	}
}

func TestKeysKeepTheirWholeRetentionAndThenLoseTheirRows(t *testing.T) {
	r, d := newRowsRig(t, Limits{Retention: time.Hour, RetentionMin: time.Second})
	for n := range 40 {
		r.askOnce("a", fmt.Sprint(n))
	}
	r.advance(time.Hour)
	r.mustCall("b", "add")
	r.restart(nil)
	wantText(t, "at the end of the retention", "[1] [40] 40", r.askOnce("a", "0"), r.askOnce("a", "39"), d.count(rows.TableAnswer))
	r.advance(time.Second)
	d.stuck = true // so the new answer meets the sweep of the old one
	r.mustCall("b", "add")
	wantText(t, "after it", "[41]", r.askOnce("a", "0"))
	d.stuck = false
	r.saveAll()
	r.restart(nil)
	wantText(t, "after the sweep", "1 1 [41]", d.count(rows.TableAnswer), r.stats().Answers, r.askOnce("a", "0"))
	r.sameAsLog()
}

func TestFullDiskDeletesOnlyExpiredAnswers(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.askOnce("a", "expired")
	r.advance(12 * time.Hour)
	r.askOnce("a", "old")
	r.advance(13 * time.Hour)
	r.partitions[0].RequestBatch(true) // no request follows: a full disk refuses them
	r.drain()
	r.restart(nil)
	wantText(t, "rows and repeats", "1 [2] [3]", d.count(rows.TableAnswer), r.askOnce("a", "old"), r.askOnce("a", "expired"))
	r.sameAsLog()
}

func TestStallHoldsNewWorkInOrderAndLetsReadsPass(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.submitFlow("w", action{Do: "await"})
	d.stuck = true
	r.mustCall("a", "add")
	for range stallBatches {
		r.apply("b", msg.Outcome{Changes: []msg.Change{{Kind: msg.ChangeAppend, Field: "l", Value: make([]byte, batchBytes)}}})
	}
	one, two := r.ask("a", "add"), r.ask("a", "add")
	join := msg.Request{Target: flowRef("w"), Handler: msg.HandlerRun, Payload: script(action{Do: "await"}), Invocation: msg.NewInvocationID(0, 1<<17, 1)}
	gone := r.request(join)
	r.step(0, msg.Command{Kind: msg.CommandLeave, Request: &join, Waiter: gone})
	wantText(t, "in the stall", "[] [] [1] 4", one, two, r.ask("a", "get"), r.stats().Stalled)
	d.stuck = false
	r.drain()
	wantText(t, "after it", "[2] [3] 0", one, two, r.stats().Stalled)
}

func TestSlowStoreLeavesAPartitionNearItsBudget(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	d.keep, r.unverified = 400<<10, true
	r.program["do"] = func(*msg.Turn) *msg.Outcome {
		return &msg.Outcome{Changes: []msg.Change{{Kind: msg.ChangeAppend, Field: "l", Value: make([]byte, 2000)}}}
	}
	const count = 1000
	for n := range count {
		d.stuck = n >= count/2
		r.ask(strconv.Itoa(n), "do")
	}
	if used := r.partitions[0].cache.usedBytes(); used > d.keep*5/4 {
		t.Errorf("the partition has %d bytes, want about %d", used, d.keep)
	}
	d.stuck = false
	r.drain()
	wantText(t, "entities", strconv.Itoa(count), r.stats().Entities)
}

func TestStallBoundsTheRowsThatAStartHasToRead(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	const cold = stallCost / coldRowCost
	for n := range 2 * cold {
		r.mustCall(strconv.Itoa(n), "add")
	}
	r.partitions[0].RequestBatch(false)
	r.drain()
	r.restart(nil)
	r.partitions[0].stats.Entities += largeStore
	d.stuck = true
	r.mustCall("a", "add")
	for n := range 2 * cold {
		r.ask(strconv.Itoa(n), "add")
	}
	wantText(t, "stalled calls", strconv.Itoa(cold-1), r.stats().Stalled)
	r.partitions[0].stats.Entities -= largeStore
}

func TestRequestsPassTheLoadsOfOtherKeys(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.mustCall("a", "add")
	d.late = func(l *Load) bool { return strings.Contains(l.Key(), "slow") || l.Key() == "" }
	list := r.request(msg.Request{Operation: msg.OperationList, Target: ref(""), Limit: 10})
	one, two := r.ask("slow", "add"), r.ask("slow", "add")
	wantText(t, "other keys", "[2] [3] [3] [1]", r.ask("a", "add"), r.askOnce("a", "key"), r.ask("a", "get"), r.ask("b", "add"))
	wantText(t, "during the loads", "[] [] []", list, one, two)
	d.late = nil
	r.drain()
	wantText(t, "after them, and blocking reads", "[a,b] [1] [2] 0", list, one, two, r.stats().BlockingReads)
	r.sameAsLog()
}

func TestLeaveDoesNotPassItsHeldRequest(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.mustCall("a", "add")
	d.late = func(*Load) bool { return true }
	watch := msg.Request{Operation: msg.OperationWatch, Target: ref("b"), Wait: true}
	gone := r.request(watch)
	r.step(0, msg.Command{Kind: msg.CommandLeave, Request: &watch, Waiter: gone})
	d.late = nil
	r.mustCall("b", "add")
	wantText(t, "the watcher that has left", "[]", gone)
}

// TestOutcomesWithFailedLoadsComeAgainWhileRunsAreFull has no run left whose end would let a timer fire.
func TestOutcomesWithFailedLoadsComeAgainWhileRunsAreFull(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.holding["add"], r.unverified = true, true
	count := 0
	for ; !r.partitions[0].runs.isFull(); count++ {
		r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref(fmt.Sprint(count)), Handler: "add"})
	}
	for range count {
		r.partitions[0].answers.Evict(r.partitions[0].cache.written)
	}
	r.saveAll()
	for range count {
		r.partitions[0].answers.Evict(r.partitions[0].cache.written)
	}
	d.broken = true
	r.finishHeld("add")
	wantText(t, "running and failed", fmt.Sprint(count, count), r.stats().Running, r.stats().LoadFailures)
	d.broken = false
	r.advance(loadPause)
	wantText(t, "running and entities", fmt.Sprint(0, count), r.stats().Running, r.stats().Entities)
}

func TestTasksThatWaitForPermitsLeaveMemoryAndStayOutAtAStart(t *testing.T) {
	r := newQueueRig(t, false)
	for _, key := range []string{"a", "b", "c"} {
		r.mustCall(key, "mail")
	}
	r.saveAll()
	wantText(t, "cached, tasks, attempts", "1 3 1", r.stats().Cached, r.stats().Tasks, len(r.tasks))
	r.restart(nil)
	wantText(t, "the same after a start", "1 3 1 0", r.stats().Cached, r.stats().Tasks, len(r.tasks), r.stats().Evictions)
	for range 3 {
		r.endWithPermit(0)
		r.advance(3 * time.Second)
	}
	wantText(t, "tasks and tickets at the end", "0 0", r.stats().Tasks, r.stats().Tickets)
	r.sameAsLog()
}

// endWithPermit ends a requested attempt, and the use of its permit if it has one.
func (r *rig) endWithPermit(n int) {
	a := r.tasks[n]
	r.tasks = slices.Delete(r.tasks, n, n+1)
	o := &msg.TaskOutcome{Target: a.run.Target, Name: a.run.Task.Name(), Attempt: a.run.Task.Attempt, Output: body("done")}
	if a.run.Ticket != nil {
		o.Use = &msg.Use{Ticket: a.run.Ticket.Name, Began: true, Ended: true, Alone: a.run.Unwanted}
	}
	r.step(a.partition, msg.Command{Kind: msg.CommandTask, Task: o})
}

// TestScansCrossPagesWhileInstancesChangeAndLeave also has keys with the bytes that end a text in a row's key.
func TestScansCrossPagesWhileInstancesChangeAndLeave(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	keys := []string{"a", "a\x00", "a\x00\x00", "a\x00\x01", "a\x00\xff", "a\x01", "a\xff", "b"}
	for n := range 20 {
		keys = append(keys, fmt.Sprint("k", 10+n))
	}
	roots := map[string]string{}
	for _, key := range keys {
		r.mustCall(key, "add")
		r.submitFlow(key, action{Do: "await"})
		roots[key] = "1"
	}
	random := rand.New(rand.NewPCG(1, 2))
	stir := func(q msg.Request) {
		d.keep, d.stuck = random.IntN(2)*4000, random.IntN(3) == 0
		q.Target.Key = keys[random.IntN(len(keys))]
		r.request(q)
	}
	got := map[string]string{}
	for q, more := (msg.Survey{Subject: msg.SubjectEntities, Depth: msg.DepthAll, View: 7}), true; more; more = q.From.Kind != "" {
		f := r.survey(q).Findings
		for _, row := range f.Rows {
			got[row.Ref.Key] += string(row.State.Root.Body)
		}
		q.From = f.Next
		stir(msg.Request{Operation: msg.OperationDelete, Target: ref("")})
		stir(msg.Request{Target: ref(""), Handler: "add"})
	}
	if !maps.Equal(got, roots) {
		t.Errorf("the view: got %q, want %q", got, roots)
	}
	touch := func() { stir(msg.Request{Operation: msg.OperationDescribe, Target: flowRef("")}) }
	for _, limit := range []int{1, 2, 100} {
		if got := r.listAll(0, "flow", limit, touch); !slices.Equal(got, keys) {
			t.Errorf("pages of %d: got %q, want %q", limit, got, keys)
		}
	}
	var checked []string
	r.program[msg.HandlerCheck] = func(t *msg.Turn) *msg.Outcome {
		checked = append(checked, t.Message.Target.Key)
		return &msg.Outcome{}
	}
	for r.restart(nil); !r.partitions[0].checks.done; touch() {
		r.call(msg.Request{Operation: msg.OperationCheck})
	}
	if !slices.Equal(checked, keys) || r.stats().BlockingReads > 0 {
		t.Errorf("the check: got %q with %d blocking reads, want %q without any", checked, r.stats().BlockingReads, keys)
	}
}

func TestTombstonesLeaveMemoryAndStoreWithoutPressure(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	d.keep = math.MaxInt
	r.apply("a", msg.Outcome{Changes: puts(0, 30), Remind: []msg.Reminder{{Name: "n", Handler: "add", Due: r.now.Add(time.Hour)}}})
	r.saveAll()
	r.call(msg.Request{Operation: msg.OperationDelete, Target: ref("a")})
	r.saveAll()
	wantText(t, "cached, and rows", "0 0 0 0 0", r.stats().Cached, d.count(rows.TableInstance), d.count(rows.TableEntry), d.count(rows.TablePart), d.count(rows.TableDue))
}

func TestTombstoneLeavesAfterThePageThatKeptIt(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.ask("a", "add")
	r.ask("b", "add")
	d.keep, d.stuck = math.MaxInt, true
	r.call(msg.Request{Operation: msg.OperationDelete, Target: ref("a")})
	r.partitions[0].RequestBatch(false)
	d.late = func(*Load) bool { return true }
	list := r.request(msg.Request{Operation: msg.OperationList, Target: ref(""), Limit: 10})
	d.stuck = false
	r.drain()
	during := r.stats().Cached
	d.late = nil
	r.drain()
	wantText(t, "the list, and cached during and after it", "[b] 1 0", list, during, r.stats().Cached)
}

func TestLargeInboxesAndRemindersCostWhatHasChanged(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	d.keep = math.MaxInt
	grow := func(n int) {
		due := r.now.Add(time.Duration(1+n) * time.Hour)
		r.apply("a", msg.Outcome{Remind: []msg.Reminder{{Name: fmt.Sprint(n), Handler: "add", Due: due}}})
		r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "add", NotBefore: due})
	}
	for n := range 100 {
		grow(n)
	}
	r.saveAll()
	d.written = 0
	grow(100)
	r.advance(time.Hour)
	r.saveAll()
	if d.written > 12 || d.count(rows.TablePart) != 200 {
		t.Errorf("got %d changes of %d parts, want at most 12 of 200", d.written, d.count(rows.TablePart))
	}
	r.restart(nil)
	r.sameAsLog()
}

func TestStartReadsNoMoreRowsForMoreState(t *testing.T) {
	read := func(count int) int {
		r, d := newRowsRig(t, Limits{})
		r.setTTL(24 * time.Hour)
		for n := range count {
			r.askOnce(fmt.Sprint(n), "key")
			r.submitFlow(fmt.Sprint(n), action{Do: "sleep", For: time.Hour})
			r.startFlow(fmt.Sprint("ended", n))
		}
		r.saveAll()
		d.read = 0
		r.restart(nil)
		return d.read
	}
	if few, many := read(2), read(50); many != few {
		t.Errorf("got %d rows for much state, want %d as for little", many, few)
	}
}

func TestDefaultRigEvictsRowsAndWaitsForLoads(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("add"))
	r.program["add"] = add
	r.mustCall("a", "add")
	wantText(t, "cached and evicted", "0 1", r.stats().Cached, r.stats().Evictions)
	r.disks[0].late = func(*Load) bool { return true }
	second := r.ask("a", "add")
	wantText(t, "the reply, and held commands during the load", "[] 1", second, r.stats().Held)
	r.disks[0].late = nil
	r.drain()
	wantText(t, "the reply after it", "[2]", second)
}

// TestStartCountsAnInterruptedInputInAStoredInbox has an inbox that the start does not see.
func TestStartCountsAnInterruptedInputInAStoredInbox(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.holding["add"] = true
	r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "add"})
	r.saveAll()
	input := r.turns[0].Fingerprint()
	r.restart([]msg.Fingerprint{input})
	wantText(t, "its count", "1", r.partitions[0].attempts.Of(input, r.now))
}
