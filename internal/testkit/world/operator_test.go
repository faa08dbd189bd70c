//go:build integration

package world_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/queue"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: both laws hold where features meet. Method: clients start the random programs of medley_test.go, while
// operators give random commands and deployments remove code and bring it back. After the last fault every wait must be
// able to end. Then an operator ends all work that the lists of the server show, and the world's account must be empty.

const (
	medleyCalm     = 15 * time.Second // the end of faults
	medleyPatience = 2 * time.Second  // of a client with one request
	sweepsMax      = 20               // rounds of the last operator; each ends at least one input of each parked entity
)

// operator is a client that finds work in the lists of the server.
type operator struct {
	*world.Client
	world      *world.World
	partitions int
}

func (o operator) door() *holdfast.ClientContext {
	return holdfast.NewClient(o.Conn()).With(o.Within(medleyPatience))
}

// invoke ignores the reply: a random command may come too late, or not apply.
func (o operator) invoke(r client.Request) { _, _ = o.Conn().Invoke(o.Within(medleyPatience), r) }

// list returns the rows of a survey, without those of partitions that do not answer.
func (o operator) list(s msg.Survey) (rows []msg.Row) {
	s.Depth = msg.DepthHeader
	for s.Partition = range msg.Partition(o.partitions) {
		for s.From = (msg.Ref{}); ; {
			found := o.Do(*s.Request()).Findings
			if found == nil {
				break
			}
			if rows, s.From = append(rows, found.Rows...), found.Next; s.From.Kind == "" {
				break
			}
		}
	}
	slices.SortFunc(rows, func(a, b msg.Row) int { return a.Compare(&b.Place) })
	return rows
}

// isServed reports whether all partitions answer. The pause of a process can outlast the faults.
func (o operator) isServed() bool {
	for p := range msg.Partition(o.partitions) {
		if o.Do(*(&msg.Survey{Partition: p, Subject: msg.SubjectParked}).Request()).Findings == nil {
			return false
		}
	}
	return true
}

func (o operator) openRuns() []msg.Row {
	return slices.DeleteFunc(o.list(msg.Survey{Subject: msg.SubjectRuns}), func(r msg.Row) bool { return r.Workflow.Status.Ended() })
}

// submit starts some work.
func (o operator) submit() {
	r := o.Random
	p := plot{r.Uint64N(1 << 40), 2 + r.IntN(2)}
	switch n, id, in := p.cast(); r.IntN(12) {
	case 0, 1:
		_, _ = pokes[r.IntN(2)].Submit(o.door(), p.cell(), p)
	case 2:
		_ = tremor.Submit(o.door(), p)
	case 3:
		_ = cues[n].Submit(o.door(), id, 1)
	case 4:
		_, _ = plays[n].Call(o.door(), id, in)
	case 5:
		_, _ = plays[n].Submit(o.door(), id, in, holdfast.After(upTo(r, 2*time.Second)))
	case 6:
		plan := holdfast.Plan{When: holdfast.Cron("* * * * *"), Overlap: pick(r, holdfast.AllowOverlap, holdfast.SkipOverlap, holdfast.WaitOverlap, holdfast.CancelOverlap)}
		if plays[n].PutSchedule(o.door(), "often", plan, plot{p.Seed, 1}) == nil {
			_, _ = plays[n].Backfill(o.door(), "often", o.world.Now().Add(-3*time.Minute), o.world.Now().Add(-time.Minute))
		}
	default:
		_, _ = plays[n].Submit(o.door(), id, in)
	}
}

// meddle gives one random command.
func (o operator) meddle() {
	switch r := o.Random; r.IntN(12) {
	case 0:
		o.steerQueue(pick(r, lineNames...))
	case 1:
		if letters := o.list(msg.Survey{Subject: msg.SubjectDeadLetters}); len(letters) > 0 {
			o.invoke(client.Request{Operation: pick(r, translate.Redeliver, translate.Redeliver, translate.Discard), InvocationID: pick(r, letters...).DeadLetter.ID.String()})
		}
	case 2:
		if items := o.list(msg.Survey{Subject: msg.SubjectWaiting}); len(items) > 0 {
			o.end(pick(r, items...))
		}
	case 3:
		if r.IntN(2) == 0 {
			o.world.Deploy()
		} else {
			o.invoke(client.Request{Operation: pick(r, client.Delete, translate.ReleaseLock, translate.SkipInput), Kind: pick(r, "cell", "fossil"), Key: pick(r, "c0", "c1", "c2")})
		}
	default:
		if runs := o.openRuns(); len(runs) > 0 {
			o.steerRun(pick(r, runs...))
		}
	}
}

func (o operator) steerRun(run msg.Row) {
	r, request := o.Random, client.Request{Kind: run.Ref.Kind, Key: run.Ref.Key}
	switch r.IntN(10) {
	case 0:
		request.Operation, request.Step, request.DropSignals, request.RestartChildren = client.Restart, r.Uint64N(3), r.IntN(3) == 0, r.IntN(3) == 0
		request.Force = request.Step < 2 // from a later step, force could keep one that was undone
	case 1:
		request.Operation, request.OnConflict, request.Body = client.Start, "replace", fmt.Appendf(nil, `{"Seed":%d,"Depth":1}`, r.IntN(1000))
	case 2:
		request.Operation, request.Handler, request.Body = client.Signal, "cue", []byte("1")
	case 3:
		if request.Operation, request.Step = pick(r, translate.FailStep, translate.RetryStep), 1; len(run.Tasks) > 0 {
			request.Step = uint64(run.Tasks[0].Step)
		}
	default:
		if request.Operation = pick(r, client.Pause, client.Pause, client.Cancel, client.Terminate); run.Workflow.Paused && r.IntN(2) == 0 {
			request.Operation = client.Resume
		}
	}
	o.invoke(request)
}

func (o operator) steerQueue(name string) {
	switch r := o.Random; r.IntN(4) {
	case 0:
		o.invoke(client.Request{Operation: client.SetQueueLimits, Kind: name, Key: pick(r, "", "tenant0"),
			Body: fmt.Appendf(nil, `{"concurrency":%d,"backlog":%d}`, 1+r.IntN(2), r.IntN(3))})
	case 1:
		o.invoke(client.Request{Operation: client.ResetQueueLimits, Kind: name})
	case 2:
		o.callQueue(msg.OperationCall, name, queue.HandlerPause, queue.Request{})
		o.Sleep(upTo(r, time.Second))
		o.callQueue(msg.OperationCall, name, queue.HandlerResume, queue.Request{})
	default:
		page := o.callQueue(msg.OperationPeek, name, queue.HandlerPermits, queue.Request{Limit: 1})
		if _, rest, found := bytes.Cut(page, []byte(`"id":"`)); found {
			id, _, _ := bytes.Cut(rest, []byte(`"`))
			o.callQueue(msg.OperationCall, name, queue.HandlerRevoke, queue.Request{Ticket: string(id)})
		}
	}
}

func (o operator) callQueue(operation msg.Operation, name, handler string, r queue.Request) []byte {
	return o.Do(msg.Request{Operation: operation, Hidden: true, Target: queue.Ref(name), Handler: handler, Payload: r.Payload()}).Payload.Body
}

// end ends a waiting message or an activity.
func (o operator) end(item msg.Row) {
	id, _ := msg.ParseItemID(item.Name)
	o.Do(*id.EndRequest(item.Ref))
}

// sweep ends all work that the lists show, and returns the number of their rows.
func (o operator) sweep() (rows int) {
	visit := func(list []msg.Row, end func(msg.Row)) {
		for _, row := range list {
			rows++
			end(row)
		}
	}
	visit(o.openRuns(), func(r msg.Row) {
		o.invoke(client.Request{Operation: client.Terminate, Kind: r.Ref.Kind, Key: r.Ref.Key})
	})
	visit(o.list(msg.Survey{Subject: msg.SubjectWaiting}), o.end)
	visit(o.list(msg.Survey{Subject: msg.SubjectParked}), func(r msg.Row) {
		o.invoke(client.Request{Operation: translate.SkipInput, Kind: r.Ref.Kind, Key: r.Ref.Key})
	})
	visit(o.list(msg.Survey{Subject: msg.SubjectTimers, Conditions: 1 << msg.ConditionReminder}), func(r msg.Row) {
		o.invoke(client.Request{Operation: client.Delete, Kind: r.Ref.Kind, Key: r.Ref.Key})
	})
	visit(o.list(msg.Survey{Subject: msg.SubjectDeadLetters}), func(r msg.Row) {
		o.invoke(client.Request{Operation: translate.Discard, InvocationID: r.DeadLetter.ID.String()})
	})
	return rows
}

// finish waits for the end of the faults and of all deadlocks, and then ends all work.
func (o operator) finish() {
	o.Sleep(max(medleyCalm-o.world.Clock(), 0) + time.Second)
	for o.world.Deploy() || !o.world.Settled() || !o.isServed() {
		o.Sleep(3 * time.Second)
	}
	for _, name := range lineNames {
		o.callQueue(msg.OperationCall, name, queue.HandlerResume, queue.Request{})
	}
	o.Sleep(10 * time.Second)
	o.AwaitProgress(func() []msg.Ref {
		return each(o.list(msg.Survey{Subject: msg.SubjectParked}), func(r msg.Row) msg.Ref { return r.Ref })
	})
	for quiet, sweeps := 0, 0; quiet < 2 && sweeps < sweepsMax; sweeps++ {
		for _, name := range playNames {
			o.invoke(client.Request{Operation: client.DeleteSchedule, Kind: name, Key: "often"})
		}
		if quiet++; o.sweep() > 0 {
			quiet = 0
		}
		o.Sleep(3 * time.Second) // a message is listed once it has waited for a second
	}
	isNoTicket := func(work string) bool { return !strings.HasPrefix(work, "the ticket of ") }
	if left := o.world.Unended(); len(left) > 0 && !slices.ContainsFunc(left, isNoTicket) {
		o.Sleep(30 * time.Second) // an attempt that a fault delays keeps its permit until it returns
	}
	if left := o.world.Unended(); len(left) > 0 {
		o.world.Fail("an operator cannot list or cannot end: %s", strings.Join(left, "; "))
	}
}

// runMedley runs the world of a seed.
func runMedley(c world.Config) world.Result {
	c.NewProgram = func(version int) program.Program { return medley(c.Seed, version%2 == 0).Program() }
	c.Program, c.Calm, c.Bound = c.NewProgram(0), medleyCalm, 3*time.Minute
	for version := range c.Seed / 2 % 4 {
		c.Upgrades = append(c.Upgrades, c.NewProgram(1+int(version)))
	}
	c.Rates[fault.Flip], c.Rates[fault.Hang], c.Rates[fault.Pause] = 0, 0, c.Rates[fault.Pause]/10 // the last two would use up the time
	w, busy := world.New(c), 0
	add := func(name string, times int, pause time.Duration, act func(operator)) {
		busy++
		w.Go(name, func(client *world.Client) {
			o := operator{client, w, c.Partitions}
			for n := 0; n < times && w.More(); n++ {
				act(o)
				o.Sleep(upTo(o.Random, pause))
			}
			if busy--; busy == 0 {
				o.finish()
			}
		})
	}
	add("client 1", 12, 600*time.Millisecond, operator.submit)
	add("client 2", 12, 600*time.Millisecond, operator.submit)
	add("operator", 20, 500*time.Millisecond, operator.meddle)
	w.Finally("no work is left", func(world.State) error {
		if left := w.Unended(); len(left) > 0 {
			return errors.New(strings.Join(left, "; "))
		}
		return nil
	})
	return w.Run()
}

// medleyOf returns the configuration of a seed. A fifth of the worlds have no faults, so that more happens in them.
func medleyOf(seed uint64) world.Config {
	c, _, _ := sized(seed)
	if seed%5 == 1 {
		c.Rates = fault.Rates{}
	}
	if *eventsFlag {
		c.Trace = os.Stdout
	}
	return c
}

// Each of the first two worlds has found a wait or a refused start that no other test had. The others wait for ever
// unless the search for deadlocks follows retired workflows and the tail calls of entities.
func TestBothLawsHoldInWorldsThatFoundFaults(t *testing.T) {
	for _, seed := range []uint64{79, 1807, 19, 438, 443} {
		if result := runMedley(medleyOf(seed)); result.Violation != "" {
			t.Errorf("seed %d: %s", seed, result.Violation)
		}
	}
}

func TestBothLawsHoldWhereFeaturesMeet(t *testing.T) {
	var fates [world.FateCount]int
	count := cmp.Or(*seedsFlag, fulltest.Count(6, 40))
	for seed := *firstFlag; seed < *firstFlag+uint64(count); seed++ {
		result := runMedley(medleyOf(seed))
		if result.Violation != "" {
			t.Errorf("seed %d: %s\nrepeat with: go test -tags integration ./internal/testkit/world -run BothLawsHoldWhere -first=%d -seeds=1 -nodes=%d -events", seed, result.Violation, seed, *nodesFlag)
		}
		for fate, n := range result.Fates {
			fates[fate] += n
		}
	}
	t.Logf("fates: %v", fates)
	for fate := world.TookEffect; fate < world.Debounced && count >= 40; fate++ {
		if fates[fate] == 0 {
			t.Errorf("no work has had the fate %d in %d worlds", fate, count)
		}
	}
}
