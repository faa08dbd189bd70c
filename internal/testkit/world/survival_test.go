//go:build integration

package world_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// Goal: crashes count against an activity only in a row. Method: activities follow streams, and their server is killed
// ten times.

var (
	tailStream = holdfast.NewActivity[holdfast.Void, holdfast.Void]("tail")
	tailing    = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("tailing")
)

// streak describes the streams and the ends of their processes.
type streak struct {
	streams    int
	resumes    bool          // the activity calls HeartbeatDetail
	life       time.Duration // of a process
	deploys    bool          // an orderly stop follows every third kill
	supervised bool          // each kill comes ten seconds after SIGTERM
	want       error

	world *world.World
	begun int // attempts since the last kill
	over  bool
}

func (o *streak) tail(ctx context.Context, _ holdfast.Void) (v holdfast.Void, err error) {
	o.begun++
	var position int
	if o.resumes {
		position, _ = holdfast.HeartbeatDetail[int](ctx)
	}
	pause := 4 * time.Second
	if o.deploys {
		pause = 40 * time.Millisecond // A cancellation does not wake a sleeper.
	}
	for began := o.world.Clock(); !o.over && err == nil; {
		err = errors.Join(world.Sleep(ctx, pause), holdfast.Heartbeat(ctx, position+int((o.world.Clock()-began)/time.Second)))
	}
	return v, err
}

func (o *streak) program(int) program.Program {
	return holdfast.NewApp("streams", tailStream.Handle(o.tail),
		tailing.Handle(func(ctx *holdfast.WorkflowContext, v holdfast.Void) (holdfast.Void, error) {
			return tailStream.Call(ctx, v)
		})).Program()
}

func (o *streak) kill(c *world.Client) {
	w := o.world
	for n := range 10 {
		awaitSettled(w, c)
		c.Sleep(3 * time.Second)
		if o.want == nil && o.begun != o.streams {
			w.Fail("%d of %d streams run three seconds after start %d", o.begun, o.streams, n)
		}
		c.Sleep(o.life)
		if o.deploys && n%3 == 0 {
			w.Stop(0)
			awaitSettled(w, c)
			c.Sleep(o.life)
		}
		if o.supervised {
			w.Stop(0)
			c.Sleep(10 * time.Second)
		}
		o.begun = 0
		w.Kill(0)
	}
	awaitSettled(w, c)
	o.over = true
}

func (o streak) run(seed uint64, nodes int) world.Result {
	o.world = world.New(world.Config{Seed: seed, Program: o.program(0), NewProgram: o.program, Nodes: nodes,
		Limits: engine.Limits{AttemptsMax: 5}})
	for n := range o.streams {
		o.world.Go(fmt.Sprint("reader ", n), func(c *world.Client) {
			if _, err := tailing.Call(holdfast.NewClient(c.Conn()).With(c.Within(time.Hour)), fmt.Sprint(n), holdfast.None); !errors.Is(err, o.want) {
				o.world.Fail("stream %d: got %v, want %v", n, err, o.want)
			}
		})
	}
	o.world.Go("killer", o.kill)
	return o.world.Run()
}

func TestCrashesCountOnlyInARow(t *testing.T) {
	for name, o := range map[string]streak{
		"one that advances continues":      {streams: 1, resumes: true, life: 35 * time.Second},
		"sixteen resume at once":           {streams: 16, resumes: true, life: 35 * time.Second},
		"an orderly stop ends the row":     {streams: 1, life: time.Second, deploys: true},
		"a kill during a stop is not one":  {streams: 1, life: time.Second, supervised: true},
		"one that starts over is given up": {streams: 1, life: 70 * time.Second, want: holdfast.ErrQuarantined},
		"one that dies young is given up":  {streams: 1, resumes: true, life: 20 * time.Second, want: holdfast.ErrQuarantined},
	} {
		for nodes, place := range []string{"alone", "in a cluster"} {
			t.Run(name+" "+place, func(t *testing.T) {
				for seed := range uint64(fulltest.Count(1, 4)) {
					if r := o.run(seed, nodes); r.Violation != "" {
						t.Errorf("seed %d: %s", seed, r.Violation)
					}
				}
			})
		}
	}
}
