package services_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/frontend/services"
	"github.com/holdfast-io/holdfast/internal/frontend/services/fold"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/queue"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: each call counts once, all attempts of an invocation see one journal, delayed sends keep their order, and each key becomes free.
// Method: one goroutine steps partitions of the engine, the real program, and attempts with a scripted service; a
// seed decides the order. Attempts die at any frame, run twice at once, and outlive their owner. The server crashes
// at any step and loses records that are not durable. An operator pauses runs, and restarts and kills holders of keys.

var seeds = flag.Int("seeds", 0, "number of simulated worlds; 0: the default")

const (
	partitions = 3
	retention  = 24 * time.Hour
	tallyKind  = "tally" // stands for a Go entity
	epoch      = msg.Time(1_700_000_000 * time.Second)
)

func partitionOf(r msg.Ref) msg.Partition { return msg.PartitionOf(r, "", partitions) }

// failure is the panic value of a failed check.
type failure string

func fail(format string, arguments ...any) { panic(failure(fmt.Sprintf(format, arguments...))) }

func check(ok bool, format string, arguments ...any) {
	if !ok {
		fail(format, arguments...)
	}
}

// catch recovers from a panic with a value of one type.
func catch[T any](into *T) {
	switch p := recover().(type) {
	case nil:
	case T:
		*into = p
	default:
		panic(p)
	}
}

type world struct {
	random   *rand.Rand
	faults   bool
	now      msg.Time
	program  program.Program
	parts    [partitions]*engine.Partition
	log      [][]byte
	durable  int                               // number of records
	channels [partitions * partitions][]func() // each is in order
	ready    []func()                          // in any order
	held     []func()                          // until the log is durable
	attempts []*attempt
	callers  []*caller
	tags     []string          // that the lists must have
	results  []string          // entries of lists that callers have got
	notified map[string]string // by invocation and position
	counts   map[string]int
	limit    *limit // may be nil
}

func (w *world) chance(n int) bool { return w.random.IntN(n) == 0 }

// restart recovers the partitions from the durable records and a random part of the others.
func (w *world) restart() {
	w.durable += w.random.IntN(len(w.log) - w.durable + 1)
	w.log, w.ready, w.held, w.program = w.log[:w.durable], nil, nil, program.Join(services.NewProgram(retention, nil), queue.New(nil))
	clear(w.channels[:])
	kinds := append(slices.Clone(w.program.Describe().Kinds), msg.Kind{Name: tallyKind, Handlers: []msg.Handler{{Name: "count", Mode: msg.ModeUpdate}}})
	for n := range w.parts {
		w.parts[n] = engine.New(engine.Config{Partition: msg.Partition(n), Partitions: partitions, Kinds: kinds})
	}
	for _, b := range w.log {
		r, err := msg.DecodeRecord(b)
		check(err == nil, "decode: %v", err)
		err = w.parts[r.Partition].Apply(r)
		check(err == nil, "apply: %v", err)
	}
	for _, a := range w.attempts {
		a.stale, a.watches, a.reads, a.gone = true, false, false, a.gone || w.chance(2)
	}
	for _, c := range w.callers {
		c.waits = false
	}
	for n, p := range w.parts {
		var out engine.Output
		p.Recover(w.now, 1, nil, &out)
		w.dispatch(msg.Partition(n), &out)
	}
}

func (w *world) step(p msg.Partition, c msg.Command) {
	c.Now = w.now
	var out engine.Output
	w.parts[p].Step(&c, &out)
	w.dispatch(p, &out)
}

func (w *world) dispatch(p msg.Partition, out *engine.Output) {
	for _, r := range out.Records {
		w.log = append(w.log, msg.AppendRecord(nil, r))
		w.limit.observe(r)
		for _, d := range r.DeadLetters { // a batch may meet the end of its run
			check(d.Message.Handler == invoke.RunBatch, "dead letter for %s %s: %s", d.Message.Target, d.Message.Handler, d.Reason)
		}
	}
	send := func(to msg.Partition, c msg.Command) {
		w.channels[p*partitions+to] = append(w.channels[p*partitions+to], func() { w.step(to, c) })
	}
	for _, e := range out.Effects {
		switch e.Kind {
		case msg.EffectDeliver:
			send(e.Message.ID.Destination, msg.Command{Kind: msg.CommandDeliver, Message: e.Message})
		case msg.EffectAck:
			send(e.Ack.Source, msg.Command{Kind: msg.CommandAck, Ack: e.Ack})
		case msg.EffectRun:
			e.Turn.Partition = p
			w.ready = append(w.ready, func() { w.step(p, e.Turn.Ended(w.outcome(e.Turn))) })
		case msg.EffectReply:
			w.held = append(w.held, func() { e.Waiter.Answer(e.Reply) })
		case msg.EffectPerform:
			w.held = append(w.held, func() { w.perform(e.Task, false) })
			if w.faults && w.chance(3) {
				w.held = append(w.held, func() { w.perform(e.Task, true) })
			}
		}
	}
}

func (w *world) outcome(t *msg.Turn) *msg.Outcome {
	if t.Message.Target.Kind == tallyKind {
		check(!t.State.Exists, "%s is called twice", t.Message.Target)
		return &msg.Outcome{Run: t.Run, Root: &t.Message.Payload}
	}
	o := w.program.Turn(context.Background(), t)
	check(o.Fault == "", "fault: %s", o.Fault)
	return o
}

func (w *world) perform(t *msg.TaskRun, stale bool) {
	token := msg.FingerprintOf(fmt.Sprint(w.random.Uint64()))
	w.attempts = append(w.attempts, &attempt{w: w, task: *t, cursor: fold.NewCursor(t, token), stale: stale, patient: w.chance(2), closed: w.chance(5)})
	if w.faults && w.chance(20) {
		w.callers = append(w.callers, &caller{requests: []*msg.Request{
			{Operation: msg.OperationPause, Target: t.Target}, {Operation: msg.OperationResume, Target: t.Target}}})
	}
}

type waiter struct{ answer func(msg.Reply) }

func (w *waiter) Answer(r msg.Reply) { w.answer(r) }

// request sends a request, which may arrive after later ones.
func (w *world) request(q *msg.Request, answer func(msg.Reply)) {
	p := partitionOf(q.Target)
	q.Invocation = msg.NewInvocationID(p, w.random.Uint64(), w.random.Uint64())
	w.ready = append(w.ready, func() { w.step(p, msg.Command{Kind: msg.CommandRequest, Request: q, Waiter: &waiter{answer}}) })
}

// caller makes one request after the other, and repeats it after a crash.
type caller struct {
	requests []*msg.Request
	waits    bool
}

func (w *world) ask(c *caller) {
	q := *c.requests[0]
	c.waits = true
	w.request(&q, func(r msg.Reply) {
		c.waits, c.requests = false, c.requests[1:]
		check(r.Err == nil || q.Operation == msg.OperationPause || q.Operation == msg.OperationResume || q.Operation == msg.OperationTerminate,
			"operation %d of %s: %v", q.Operation, q.Target, r.Err)
		if q.Operation == msg.OperationCall && q.Handler != invoke.ObjectSend {
			w.results = append(w.results, string(r.Payload.Body))
		}
	})
}

// plan returns the requests of a random piece of work, and notes its tags.
func (w *world) plan(tag string) []*msg.Request {
	targets := []invoke.Target{{Service: "List", Key: tag[:1], Handler: "add"}, {Service: "List", Key: tag[:1], Handler: "hold"},
		{Service: "Plain", Handler: "fan"}, {Service: "Plain", Handler: "quit"}, {Service: "Flow", Key: tag, Handler: "run"}}
	in := &invoke.Input{Target: targets[w.random.IntN(len(targets))], IdempotencyKey: tag, Argument: []byte(tag)}
	in.Sort = sorts[in.Handler]
	in.ID = invoke.IDOf(in.Target, tag, "")
	requests := []*msg.Request{invoke.Request(msg.OperationCall, invoke.Start(in, in.Handler == "add", 0))}
	switch run := in.ID.Ref(); in.Handler {
	case "hold":
		restart, kill := &msg.Request{Operation: msg.OperationRestart, Restart: msg.RestartForce, Target: run}, &msg.Request{Operation: msg.OperationTerminate, Target: run}
		return append(requests, &msg.Request{Operation: msg.OperationWatch, Target: run, Wait: true}, restart, kill, restart, kill)
	case "fan":
		w.tags = append(w.tags, tag+".1", tag+".2", tag+".late")
		for n := range timedSends {
			w.tags = append(w.tags, fmt.Sprint(tag, ".at", n))
		}
	}
	w.tags = append(w.tags, tag)
	return requests
}

// takeStep takes a random step. It reports false if nothing happens before the time.
func (w *world) takeStep(until msg.Time) bool {
	var steps []func()
	add := func(weight int, step func()) { steps = append(steps, slices.Repeat([]func(){step}, weight)...) }
	for n, channel := range w.channels {
		if len(channel) > 0 {
			add(1+n, func() { w.channels[n] = channel[1:]; channel[0]() })
		}
	}
	for n, step := range w.ready {
		add(4, func() { w.ready = slices.Delete(w.ready, n, n+1); step() })
	}
	if len(w.held) > 0 {
		add(4, func() { w.durable, w.ready, w.held = len(w.log), append(w.ready, w.held...), nil })
	}
	w.attempts = slices.DeleteFunc(w.attempts, func(a *attempt) bool { return a.gone })
	for _, a := range w.attempts {
		a.offer(add)
	}
	for _, c := range w.callers {
		if len(c.requests) > 0 && !c.waits {
			add(1, func() { w.ask(c) })
		}
	}
	next := until
	for n, p := range w.parts {
		if due := p.NextDue(); due > w.now {
			next = min(next, due)
		} else if due > 0 {
			add(4, func() { w.step(msg.Partition(n), msg.Command{Kind: msg.CommandTick}) })
		}
	}
	if len(steps) == 0 {
		w.now = next
		return next < until
	}
	w.now = w.now.Add(time.Millisecond)
	steps[w.random.IntN(len(steps))]()
	return true
}

func (w *world) run(until msg.Time) {
	for steps := 0; w.takeStep(until); steps++ {
		check(steps < 100_000, "the world does not come to rest")
		if w.faults = w.faults && steps < 6000; w.faults && w.chance(500) {
			w.counts["crash"]++
			w.restart()
		}
	}
}

func (w *world) state(r msg.Ref) msg.Snapshot { return w.parts[partitionOf(r)].State(r) }

func (w *world) checkLists() {
	var lists []byte
	for _, key := range []string{"a", "b"} {
		if s := w.state(invoke.Target{Service: "List", Key: key}.Object()); s.Exists {
			check(slices.Equal(s.Fields.Names(), []string{"state"}), "list %s is stuck with the maps %v", key, s.Fields.Names())
			list, _ := s.Fields.Entry("state", ".")
			lists = append(lists, list...)
		}
	}
	all := string(lists)
	for _, tag := range w.tags {
		check(strings.Count(all, tag+"=") == 1, "want %s once in %s", tag, all)
		if fan, ok := strings.CutSuffix(tag, ".2"); ok {
			check(slices.IsSorted([]int{strings.Index(all, fan+".1="), strings.Index(all, tag+"="), strings.Index(all, fan+"=")}), "%s is out of order in %s", fan, all)
			timed := []int{strings.Index(all, fan+".at0="), strings.Index(all, fan+".at1="), strings.Index(all, fan+".at2=")}
			check(slices.IsSorted(timed), "the delayed sends of %s are out of order in %s", fan, all)
			check(w.state(msg.Ref{Kind: tallyKind, Key: fan}).Exists, "the call of %s to Go is lost", fan)
		}
	}
	for _, result := range w.results {
		check(result != "" && strings.Contains(all, result), "the result %q is not in %s", result, all)
	}
}

// runWorld runs a world to its end, and counts its events. It returns the failed check, if there is one.
func runWorld(seed uint64, counts map[string]int) (*world, failure) {
	return runWorldWith(nil, seed, counts)
}

func runWorldWith(l *limit, seed uint64, counts map[string]int) (w *world, wrong failure) {
	defer catch(&wrong)
	w = &world{random: rand.New(rand.NewPCG(seed, 1)), faults: true, now: epoch, notified: map[string]string{}, counts: counts, limit: l}
	w.restart()
	w.callers = []*caller{{requests: l.requests()}, {}, {}}
	for n := range 9 {
		c := w.callers[n%3]
		c.requests = append(c.requests, w.plan(fmt.Sprintf("%c%d", "ab"[w.random.IntN(2)], n))...)
	}
	w.run(epoch.Add(10 * time.Minute))
	for _, c := range w.callers {
		check(len(c.requests) == 0, "a caller is stuck before %d requests", len(c.requests))
	}
	check(len(w.attempts) == 0, "%d attempts are stuck", len(w.attempts))
	w.checkLists()
	l.checkEnd(w)
	w.now = w.now.Add(retention)
	w.run(w.now.Add(time.Minute))
	for _, tag := range w.tags {
		check(!w.state(invoke.Target{Service: "Flow", Key: tag}.Object()).Exists, "workflow %s keeps data after its retention", tag)
	}
	return w, ""
}

func TestWorlds(t *testing.T) {
	counts := map[string]int{}
	for seed := range uint64(cmp.Or(*seeds, fulltest.Count(10, 150))) {
		if _, wrong := runWorld(seed, counts); wrong != "" {
			t.Fatalf("seed %d: %s; go test ./internal/frontend/services -run TestWorlds -seeds=%d ends with it", seed, wrong, seed+1)
		}
	}
	t.Log(counts)
	for _, event := range []string{"crash", "death", "superseded", "suspension", "pause"} {
		if counts[event] == 0 {
			t.Errorf("no world had the event %q", event)
		}
	}
}

func TestWorldIsDeterministic(t *testing.T) {
	first, _ := runWorld(1, map[string]int{})
	second, _ := runWorld(1, map[string]int{})
	if !reflect.DeepEqual(first.log, second.log) {
		t.Error("two runs of one seed wrote different logs")
	}
}
