//go:build integration

package world_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: local code begins only after earlier results are durable, and work whose result was used never repeats.
// Method: relays, in which each leg gets the torch of the one before. Each execution of a leg makes a torch of its own.

// torch is the result of one execution of a leg.
type torch struct {
	Leg, Serial string
	Journal     string // the id of the run whose journal has to get it; empty after a tail call, which drops that journal
}

// leg is the input of an activity or step.
type leg struct {
	Name, Run string
	Got       torch
}

// stretch is the input of a run.
type stretch struct {
	Legs []string
	Got  torch
}

var (
	relayRun = holdfast.NewWorkflow[stretch, torch]("relay")
	nearLeg  = holdfast.NewActivity[leg, torch]("near")
	farLeg   = holdfast.NewActivity[leg, torch]("far")
	legKinds = []string{"step", "step", "step", "local", "activity", "worker", "child", "strand", "tail", "sleep", "scope"}
)

// stadium is a world of relays, with the records of their partner.
type stadium struct {
	world  *world.World
	serial int
	used   map[string]string // the serial of each leg whose torch was passed on
	broken string            // the first violation

	readsLog bool // local code looks for its torch in the durable journal
	oneOwner bool // no fault lets a node work on after it has lost a log group
}

func (s *stadium) fail(format string, args ...any) {
	s.broken = cmp.Or(s.broken, fmt.Sprintf(format, args...))
}

func (s *stadium) use(b torch) {
	if first, known := s.used[b.Leg]; known && first != b.Serial {
		s.fail("leg %s repeats: its results %s and %s were both used", b.Leg, first, b.Serial)
	}
	s.used[b.Leg] = b.Serial
}

func (s *stadium) isDurable(b torch) (found bool) {
	if fields := s.world.Durable().Entity("relay", b.Journal).Fields; fields != nil {
		fields.Items(msg.JournalField, func(_ int, entry []byte) bool {
			found = bytes.Contains(entry, []byte(b.Serial))
			return !found
		})
	}
	return found
}

func (s *stadium) runLeg(_ context.Context, l leg) (torch, error) {
	s.use(l.Got)
	s.serial++
	return torch{Leg: l.Name, Serial: fmt.Sprintf("(%d)", s.serial), Journal: l.Run}, nil
}

// local returns the code of a local step. Its error after a stop would fail the run, if the run could see it.
func (s *stadium) local(l leg) func(context.Context) (torch, error) {
	return func(ctx context.Context) (torch, error) {
		if s.readsLog && l.Got.Journal != "" && s.used[l.Got.Leg] == "" && !s.isDurable(l.Got) {
			s.fail("leg %s begins, but the result of leg %s is not durable", l.Name, l.Got.Leg)
		}
		if s.oneOwner && s.used[l.Name] != "" {
			s.fail("leg %s repeats after its result was used", l.Name)
		}
		if errors.Is(ctx.Err(), context.Canceled) {
			return torch{}, ctx.Err()
		}
		return s.runLeg(ctx, l)
	}
}

func (s *stadium) relay(ctx *holdfast.WorkflowContext, in stretch) (got torch, err error) {
	got = in.Got
	for n, kind := range in.Legs {
		if kind == "tail" {
			got.Journal = ""
			return relayRun.Tail(ctx, ctx.ID(), stretch{in.Legs[n+1:], got})
		}
		if got, err = s.pass(ctx, kind, leg{Name: fmt.Sprint(ctx.ID(), "-", len(in.Legs)-n), Run: ctx.ID(), Got: got}); err != nil {
			return got, err
		}
	}
	return got, nil
}

func (s *stadium) pass(ctx *holdfast.WorkflowContext, kind string, l leg) (torch, error) {
	switch kind {
	case "activity":
		return nearLeg.Call(ctx, l)
	case "worker":
		return farLeg.Call(ctx, l)
	case "child":
		got, err := relayRun.Call(ctx, l.Name, stretch{[]string{"step"}, l.Got})
		got.Journal = l.Run
		return got, err
	case "strand":
		return holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (torch, error) { return s.pass(ctx, "step", l) }).Await(ctx)
	case "sleep":
		return l.Got, ctx.Sleep(time.Millisecond)
	case "scope":
		return l.Got, fumble(ctx)
	case "local": // a crash may repeat it, so its own torch does not count
		_, err := holdfast.Step(ctx, kind, s.local(l), holdfast.Local())
		return l.Got, err
	}
	return holdfast.Step(ctx, kind, s.local(l))
}

// fumble makes failing steps until a timeout ends them.
func fumble(ctx *holdfast.WorkflowContext) error {
	const stepsMax = 200 // more than fit into the timeout, also if the clock jumps back a few times
	scope, stop := ctx.WithTimeout(2 * time.Second)
	defer stop()
	for range stepsMax {
		_, err := holdfast.Step(scope, "fumble", func(context.Context) (int, error) { return 0, errNotYet },
			holdfast.Retry{First: 700 * time.Millisecond, Attempts: 2})
		if errors.Is(err, holdfast.ErrDeadline) {
			return nil
		}
	}
	return errors.New("the timeout does not end the steps")
}

// coach starts a relay, and waits for its end. A stop waits for admitted requests, so the coach stays away for a while.
func (s *stadium) coach(c *world.Client, id string) {
	door := holdfast.NewClient(c.Conn()).With(c.Context())
	var in stretch
	for range 10 {
		in.Legs = append(in.Legs, legKinds[c.Random.IntN(len(legKinds))])
	}
	insist(s.world, c, "start of "+id, func() error {
		_, err := relayRun.Submit(door, id, in, holdfast.IdempotencyKey(id))
		return err
	})
	c.Sleep(time.Duration(5+c.Random.IntN(15)) * time.Second)
	insist(s.world, c, "result of "+id, func() error {
		last, err := relayRun.Result(door, id)
		if status, unknown := relayRun.Status(door, id); err != nil && unknown == nil && status.Status == "failed" {
			s.world.Fail("relay %s has failed: %v", id, err)
		}
		s.use(last)
		return err
	})
}

// run runs the world of a seed. A third of them are clusters.
func (s *stadium) run(c world.Config) world.Result {
	c.NewProgram = func(int) program.Program {
		return holdfast.NewApp("stadium", relayRun.Handle(s.relay), nearLeg.Handle(s.runLeg), farLeg.Handle(s.runLeg, holdfast.Pool("track"))).Program()
	}
	c.Program = c.NewProgram(0)
	c.Nodes = []int{0, 0, 3}[c.Seed%3]
	c.Memory = c.Seed%2 == 0
	c.Calm = 2 * time.Minute
	c.Rates[fault.SlowStep] = 0.4
	c.Rates[fault.GracefulStop] = 0.003
	s.world = world.New(c)
	s.used = map[string]string{}
	for n := range 4 {
		s.world.Go(fmt.Sprint("coach ", n), func(c *world.Client) { s.coach(c, fmt.Sprint("r", n)) })
	}
	r := s.world.Run()
	r.Violation = cmp.Or(s.broken, r.Violation)
	return r
}

var (
	stoppedRelays ordeal = func(seed uint64, blind bool) world.Result {
		s := &stadium{readsLog: !blind, oneOwner: true}
		return s.run(world.Config{Seed: seed, Rates: fault.Rates{fault.Crash: 0.004, fault.PowerCut: 0.002, fault.SlowDisk: 0.2,
			fault.Evict: 0.1, fault.Move: 0.003, fault.WorkerCrash: 0.003, fault.WorkerDrain: 0.003}})
	}
	troubledRelays ordeal = func(seed uint64, blind bool) world.Result {
		return (&stadium{readsLog: !blind}).run(world.Config{Seed: seed, Rates: fault.All()})
	}
)

func TestCrashesAndStopsInStepsRepeatNoUsedWork(t *testing.T) {
	sum := stoppedRelays.passAtLeast(t, 12)
	t.Logf("%d stops and %d crashes fell inside steps", sum.Awaited, sum.Killed)
	wantSome(t, "stops inside steps", sum.Awaited)
	wantSome(t, "crashes inside steps", sum.Killed)
}

func TestLocalCodeFollowsDurableResultsUnderAllFaults(t *testing.T) {
	troubledRelays.passAtLeast(t, 6)
}

func TestScheduleRepeatsSlowStepsAndStops(t *testing.T) {
	for seed := range uint64(3) {
		var first, second strings.Builder
		c := world.Config{Seed: seed, Rates: fault.All(), Trace: &first}
		faults := new(stadium).run(c).Faults
		c.Trace = &second
		new(stadium).run(scheduled(c, fault.Schedule{Faults: faults}))
		if first.String() != second.String() {
			t.Errorf("seed %d: %s", seed, firstDifference(second.String(), first.String()))
		}
	}
}
