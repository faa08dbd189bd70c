package cloudstate_test

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: each command, side effect and forward takes effect once, on the state that its user function
// has seen. Method: the entities run in a simulated node or cluster with all faults. Simulated proxies
// compete for them, die, and make overlapping attempts. Each run of a command chooses other steps at
// random, and writes a note with their names. At the end the notes must form whole trees, and a
// consumer must have copied those of one entity into a CRDT, once and in order. Some side effects fail,
// with or without an effect, and an operator redelivers each dead letter.

var _ = fulltest.Spacious()

var seeds = flag.Int("seeds", 0, "number of simulated worlds; 0: the default")

// note is an event, or an element of a snapshot or value.
type note struct {
	Name     string   // of the command; that of a step begins with the name of its sender and a dot
	Seen     int      // number of earlier notes
	Children []string // names of its steps
}

// bug changes a turn or its outcome. The worlds must find it.
type bug func(t *msg.Turn, run func(*msg.Turn) *msg.Outcome) *msg.Outcome

// simulation is the program of a world, with a pool and proxies.
type simulation struct {
	cloudstate.Program
	world        *world.World
	bug          bug
	inCluster    bool
	names        int
	ended        map[string]bool // queued commands whose attempt has ended
	acknowledged []string
	seen         map[string]int // rare cases
}

func (s *simulation) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	run := func(t *msg.Turn) *msg.Outcome {
		o := s.Program.Turn(ctx, t)
		if id := t.Message.Invocation; o.DeadLetter != "" {
			s.start(func(p *simulatedProxy) { p.redeliver(id) })
		}
		return o
	}
	if s.bug == nil {
		return run(t)
	}
	return s.bug(t, run)
}

// redeliver waits for a dead letter, and delivers it again. After a crash that loses the letter, its
// turn runs again and starts another operator.
func (p *simulatedProxy) redeliver(id msg.InvocationID) {
	for attempt := range 7 {
		p.Sleep(time.Second << attempt)
		if _, err := p.Conn().Invoke(p.Context(), client.Request{Operation: translate.Redeliver, InvocationID: id.String()}); p.count(err == nil, "redelivery") {
			return
		}
	}
}

// Perform starts a proxy and declares it lost at once, until one of them has ended.
func (s *simulation) Perform(_ context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	i := decoded[remote.Assignment](t.Task.Input.Body).Invocation
	o := &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt}
	if s.ended[i.Request] {
		o.Output.Body = codec.Append(nil, &remote.Completion{Request: i.Request})
		return o
	}
	s.start(func(p *simulatedProxy) {
		c := decoded[cloudstate.Command](i.Body)
		for handsBack := p.chance(8, "handed back"); !handsBack; {
			if r, _ := p.run(c, i.Request); !r.Conflict {
				break
			}
		}
		s.ended[i.Request] = !p.chance(4, "death after a queued commit")
	})
	o.Err, o.Retryable = msg.Errorf(msg.CodeUnavailable, "the attempt is lost"), true
	return o
}

func decoded[T any, P interface {
	*T
	codec.Noun
}](b []byte) P {
	n := P(new(T))
	if err := codec.Decode("noun", b, n); err != nil {
		panic(err)
	}
	return n
}

type simulatedProxy struct {
	*simulation
	*world.Client
	requests uint64
}

func (s *simulation) newName() string { s.names++; return fmt.Sprint(s.names) }

func (s *simulation) start(run func(*simulatedProxy)) {
	s.world.Go("proxy "+s.newName(), func(c *world.Client) {
		c.Stays = true
		run(&simulatedProxy{simulation: s, Client: c})
	})
}

func (p *simulatedProxy) chance(oneIn int, of string) bool {
	return p.count(p.Random.IntN(oneIn) == 0, of)
}

func (s *simulation) count(happened bool, name string) bool {
	if happened {
		s.seen[name]++
	}
	return happened
}

// request repeats a request until it has an answer, as a session does.
func (p *simulatedProxy) request(to msg.Ref, handler, key string, input codec.Noun) []byte {
	r := msg.Request{Target: to, Handler: handler, Payload: msg.Payload{Body: codec.Append(nil, input)}, Identity: msg.Identity{IdempotencyKey: key}}
	if p.requests++; key == "" && !cloudstate.IsRead(handler) {
		r.Identity = msg.Identity{Session: msg.SessionID(msg.FingerprintOf(p.Name)), SessionNumber: p.requests}
	}
	for ; ; p.Sleep(300 * time.Millisecond) {
		switch reply := p.DoHidden(r); {
		case reply.Err == nil:
			return reply.Payload.Body
		case !reply.Err.Retryable():
			p.world.Fail("%s of %s: %v", handler, to, reply.Err)
		}
	}
}

func anyOf(notes ...note) *cloudstate.Any {
	text, _ := json.Marshal(notes)
	return &cloudstate.Any{Type: "notes", Value: text}
}

func notesOf(page *cloudstate.Page) (all []note) {
	for _, a := range append([]cloudstate.Any{*cmp.Or(page.Snapshot, anyOf())}, page.Events...) {
		var notes []note
		if err := json.Unmarshal(a.Value, &notes); err != nil {
			panic(err)
		}
		all = append(all, notes...)
	}
	return all
}

func (p *simulatedProxy) load(of msg.Ref) *cloudstate.Page {
	return decoded[cloudstate.Page](p.request(of, cloudstate.HandlerLoad, "", &cloudstate.Load{}))
}

// simulatedTargets has the entities, and then an action.
var simulatedTargets = []msg.Ref{
	cloudstate.EntityRef(cloudstate.KindEventSourced, "app", "log", "a"), cloudstate.EntityRef(cloudstate.KindEventSourced, "app", "log", "b"),
	cloudstate.EntityRef(cloudstate.KindValue, "app", "value", "c"), cloudstate.ActionRef("app", "action", ""),
}

const simulatedEntities = 3

// command returns a command whose method is its name.
func (p *simulatedProxy) command(name string, targets int) cloudstate.Command {
	return cloudstate.Command{Target: simulatedTargets[p.Random.IntN(targets)], Service: "s", Method: name}
}

// decide is the user function. An action forwards its command to an entity.
func (p *simulatedProxy) decide(c *cloudstate.Command) *cloudstate.Commit {
	if c.Retried {
		return p.consume(c)
	}
	if p.count(c.Target.Kind == cloudstate.KindAction, "action") {
		return &cloudstate.Commit{Steps: []cloudstate.Step{{Kind: cloudstate.StepForward, Command: p.command(c.Method, simulatedEntities)}}}
	}
	page := p.load(c.Target)
	notes := notesOf(page)
	mayFail := c.To.IsZero() && strings.Contains(c.Method, ".") && c.GivenUp == ""
	failure := cloudstate.Step{Kind: cloudstate.StepResult, Result: cloudstate.Result{Code: 2, Failure: "refused"}}
	if mayFail && p.chance(4, "failure without an effect") {
		return &cloudstate.Commit{Base: page.Version, Steps: []cloudstate.Step{failure}}
	}
	n, commit := note{Name: c.Method, Seen: len(notes)}, &cloudstate.Commit{Base: page.Version, Next: cloudstate.Version(p.Random.Uint64() | 1)}
	last := cloudstate.Step{Kind: cloudstate.StepResult, Result: cloudstate.Result{Replies: []cloudstate.Message{{Payload: cloudstate.Any{Type: c.Method + "."}}}}}
	for _, kind := range []cloudstate.StepKind{cloudstate.StepSynchronous, cloudstate.StepEffect, cloudstate.StepForward} {
		if depth := strings.Count(c.Method, "."); depth > 1 || p.Random.IntN(3+2*depth) > 0 {
			continue
		}
		step := cloudstate.Step{Kind: kind, Command: p.command(c.Method+"."+p.newName(), len(simulatedTargets))}
		if n.Children = append(n.Children, step.Command.Method); kind == cloudstate.StepForward {
			last = step
		} else {
			commit.Steps = append(commit.Steps, step)
		}
	}
	if mayFail && last.Kind == cloudstate.StepResult && p.chance(4, "failure with an effect") {
		last = failure
	}
	commit.Steps = append(commit.Steps, last)
	if c.Target.Kind == cloudstate.KindEventSourced {
		commit.Events = []cloudstate.Any{*anyOf(n)}
	}
	if c.Target == simulatedTargets[0] {
		commit.Consumers = []cloudstate.Consumer{{Service: "s", Group: "g", EventLog: "log"}}
	}
	if commit.Events == nil || p.chance(3, "snapshot") {
		commit.Snapshot = anyOf(append(notes, n)...)
	}
	return commit
}

// simulatedCopy gets each event of the first entity as a delta.
var simulatedCopy = cloudstate.EntityRef(cloudstate.KindCRDT, "app", "copy", "a")

// consume is the consumer of an event, or the target of its forward. Both may fail.
func (p *simulatedProxy) consume(c *cloudstate.Command) *cloudstate.Commit {
	forward := cloudstate.Step{Kind: cloudstate.StepForward, Command: cloudstate.Command{Target: simulatedCopy, Service: "s", Message: c.Message, Retried: true}}
	switch {
	case p.chance(6, "failure of a consumer"):
		return &cloudstate.Commit{Steps: []cloudstate.Step{forward, {Kind: cloudstate.StepResult, Result: cloudstate.Result{Code: 2}}}}
	case c.Target == simulatedCopy:
		return &cloudstate.Commit{Events: []cloudstate.Any{c.Message.Payload}, Steps: []cloudstate.Step{{Kind: cloudstate.StepResult}}}
	}
	return &cloudstate.Commit{Steps: []cloudstate.Step{forward}}
}

func (p *simulatedProxy) run(c *cloudstate.Command, queued string) (*cloudstate.Receipt, []cloudstate.Step) {
	commit := p.decide(c)
	commit.Queued = queued
	r := decoded[cloudstate.Receipt](p.request(c.Target, cloudstate.HandlerCommit, "", commit))
	p.count(r.Stale, "stale attempt")
	p.count(r.Conflict && queued == "", "direct conflict")
	p.count(r.Conflict && queued != "", "queued conflict")
	return r, commit.Steps
}

// call serves one command of a client.
func (p *simulatedProxy) call() {
	c := p.command(p.newName(), simulatedEntities)
	p.acknowledged = append(p.acknowledged, c.Method)
	if p.chance(4, "idempotency key") {
		first := p.request(c.Target, cloudstate.HandlerInvoke, c.Method, &c)
		if p.checkResult(&c, first); !slices.Equal(first, p.request(c.Target, cloudstate.HandlerInvoke, c.Method, &c)) {
			p.world.Fail("the repeat of %s has another result", c.Method)
		}
		return
	}
	switch r, steps := p.run(&c, ""); {
	case r.Conflict:
		p.checkResult(&c, p.request(c.Target, cloudstate.HandlerInvoke, "", &c))
	case r.Await != "" && !p.inCluster && p.chance(4, "death before the result"): // a day of a cluster takes too long
	default:
		if p.Sleep(time.Duration(p.Random.IntN(2)) * time.Second); r.Await != "" {
			p.checkResult(&c, p.request(c.Target, cloudstate.HandlerAwait, "", &cloudstate.Await{Name: r.Await}))
		}
		if first := &steps[0].Command; steps[0].Kind == cloudstate.StepSynchronous && first.Target.Kind != cloudstate.KindAction &&
			!slices.ContainsFunc(notesOf(p.load(first.Target)), func(n note) bool { return n.Name == first.Method }) {
			p.world.Fail("%s has its result before its synchronous effect has ended", c.Method)
		}
	}
}

func (p *simulatedProxy) checkResult(c *cloudstate.Command, encoded []byte) {
	if r := decoded[cloudstate.Result](encoded); len(r.Replies) != 1 || !strings.HasPrefix(r.Replies[0].Payload.Type, c.Method+".") {
		p.world.Fail("%s: got %+v, want its own reply or that of its forward", c.Method, r)
	}
}

func (s *simulation) notes(state world.State, of msg.Ref) []note {
	load := &msg.Turn{Message: &msg.Message{Target: of, Handler: cloudstate.HandlerLoad}, State: state.Entity(of.Kind, of.Key)}
	return notesOf(decoded[cloudstate.Page](s.Program.Turn(state.Context(), load).Output.Body))
}

// check returns an error unless the entities are idle and have each note once.
func (s *simulation) check(state world.State) error {
	got, want := []string{}, slices.Clone(s.acknowledged)
	for _, ref := range simulatedTargets[:simulatedEntities] {
		if root := decoded[cloudstate.Root](state.Entity(ref.Kind, ref.Key).Root.Body); root.Next > 0 || root.Plans > 0 || root.Reserved {
			return fmt.Errorf("%s is not idle: %+v", ref, root)
		}
		for i, n := range s.notes(state, ref) {
			if got, want = append(got, n.Name), append(want, n.Children...); n.Seen != i {
				return fmt.Errorf("note %d of %s has seen %d notes", i, ref, n.Seen)
			}
		}
	}
	if got, want := fmt.Sprint(s.notes(state, simulatedCopy)), fmt.Sprint(s.notes(state, simulatedTargets[0])); got != want {
		return fmt.Errorf("the consumer has copied %s, want %s", got, want)
	}
	slices.Sort(got)
	slices.Sort(want)
	if left := state.Keys(cloudstate.KindAction); !slices.Equal(got, want) || len(left) > 0 {
		return fmt.Errorf("got the notes %v and the actions %v, want %v and none", got, left, want)
	}
	return nil
}

func simulate(c world.Config, planted bug, seen map[string]int) world.Result {
	s := &simulation{bug: planted, inCluster: c.Nodes > 0, ended: map[string]bool{}, seen: seen}
	c.Program, c.NewProgram, c.Calm, c.Patience = s, func(int) program.Program { return s }, time.Minute, 48*time.Hour
	s.world = world.New(c)
	for range 3 {
		s.start(func(p *simulatedProxy) {
			for range 4 {
				p.call()
			}
		})
	}
	s.world.Eventually("each command has run once", s.check)
	return s.world.Run()
}

func TestWorlds(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(cmp.Or(*seeds, fulltest.Count(16, 80))) {
		c := world.Config{Seed: seed, Rates: fault.All()}
		if seed%8 == 7 {
			c.Nodes = 3
		}
		r := simulate(c, nil, seen)
		if r.Violation != "" {
			t.Fatalf("seed %d: %s; go test ./internal/frontend/cloudstate -run Worlds -seeds=%d ends with it", seed, r.Violation, seed+1)
		}
		seen["crash"] += r.Crashes
	}
	if t.Log(seen); len(seen) < 14 || seen["crash"] == 0 {
		t.Errorf("got the cases %v, want all fourteen", seen)
	}
}

// inCommits returns a bug that changes each commit.
func inCommits(change func(*cloudstate.Commit, *cloudstate.Root)) bug {
	return func(t *msg.Turn, run func(*msg.Turn) *msg.Outcome) *msg.Outcome {
		turn, m := *t, *t.Message
		if turn.Message = &m; m.Handler == cloudstate.HandlerCommit {
			c := decoded[cloudstate.Commit](m.Payload.Body)
			change(c, decoded[cloudstate.Root](t.State.Root.Body))
			m.Payload.Body = codec.Append(nil, c)
		}
		return run(&turn)
	}
}

// inOutcomes returns a bug that changes each outcome of a handler.
func inOutcomes(handler string, change func(*msg.Outcome)) bug {
	return func(t *msg.Turn, run func(*msg.Turn) *msg.Outcome) *msg.Outcome {
		o := run(t)
		if t.Message.Handler == handler {
			change(o)
		}
		return o
	}
}

func TestPlantedBugsAreFound(t *testing.T) {
	bugs := map[string]bug{
		"a commit on an old version is accepted": inCommits(func(c *cloudstate.Commit, r *cloudstate.Root) { c.Base = r.Version }),
		"a stale attempt is committed": inCommits(func(c *cloudstate.Commit, r *cloudstate.Root) {
			if c.Queued != r.Queued {
				c.Queued = ""
			}
		}),
		"a synchronous effect does not wait": inCommits(func(c *cloudstate.Commit, _ *cloudstate.Root) {
			if c.Steps[0].Kind == cloudstate.StepSynchronous {
				c.Steps[0].Kind = cloudstate.StepEffect
			}
		}),
		"a consumer misses events":                  inCommits(func(c *cloudstate.Commit, _ *cloudstate.Root) { c.Consumers = nil }),
		"a step after a synchronous effect is lost": inOutcomes(cloudstate.HandlerResult, func(o *msg.Outcome) { o.Sends = o.Sends[len(o.Sends)/2:] }),
		"a result without a proxy stays":            inOutcomes(cloudstate.HandlerResult, func(o *msg.Outcome) { o.Remind = nil }),
		"a command that was handed back is lost":    inOutcomes(cloudstate.HandlerDone, func(o *msg.Outcome) { o.Tasks = nil }),
	}
	for _, name := range slices.Sorted(maps.Keys(bugs)) {
		found := ""
		for seed := uint64(0); seed < 100 && found == ""; seed++ {
			found = simulate(world.Config{Seed: seed, Memory: true}, bugs[name], map[string]int{}).Violation
		}
		if t.Logf("%s: %.150s", name, found); found == "" {
			t.Errorf("%s: no world has found this bug", name)
		}
	}
}
