//go:build integration

package embedding

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the guide's reserved worker serves one run at a time, through kills and stops. Method: the server and the workers
// are processes, and each stage prints its time and its reservation.

type Reservation struct{ Worker, Token string }

type Stage struct {
	Name  string
	Under Reservation
}

var (
	Hold  = holdfast.NewActivity[holdfast.PromiseRef[Reservation], holdfast.Void]("hold")
	Build = holdfast.NewActivity[Stage, holdfast.Void]("build") // in the same pool

	ErrMoved = holdfast.NewError("moved", holdfast.Conflict)

	// Concurrency is the number of runs that share a worker.
	holding = Hold.Handle(hold, holdfast.Pool("builders"), holdfast.Retry{Attempts: 1}, holdfast.Concurrency(1))
	tokens  sync.Map // of the reservations of this worker
)

func hold(ctx context.Context, reply holdfast.PromiseRef[Reservation]) (holdfast.Void, error) {
	attempt := holdfast.AttemptFrom(ctx)
	tokens.Store(attempt.Execution, true)
	defer tokens.Delete(attempt.Execution)

	if err := reply.Resolve(holdfast.ClientFrom(ctx), Reservation{attempt.Worker, attempt.Execution}); err != nil {
		return holdfast.None, err
	}
	<-ctx.Done()
	return holdfast.None, ctx.Err()
}

func build(ctx context.Context, stage Stage) (holdfast.Void, error) {
	if _, reserved := tokens.Load(stage.Under.Token); !reserved {
		return holdfast.None, ErrMoved
	}
	return holdfast.None, nil // Do the work here.
}

func buildOnOneWorker(ctx *holdfast.WorkflowContext, stages []string) error {
	ctx, release := ctx.WithCancel()
	defer release()

	reply := holdfast.NewPromise[Reservation](ctx)
	holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (holdfast.Void, error) {
		_, _ = Hold.Call(ctx, reply.Ref()) // It ends only if the reservation is lost or released.
		release()
		return holdfast.None, nil
	})
	reservation, err := reply.Await(ctx)
	if err != nil {
		return err
	}

	for _, name := range stages {
		if _, err := Build.Call(ctx, Stage{name, reservation}, holdfast.WorkerKey(reservation.Worker)); err != nil {
			return err
		}
	}
	return nil
}

func buildAll(ctx *holdfast.WorkflowContext, stages []string) (_ holdfast.Void, err error) {
	for range 5 {
		err = buildOnOneWorker(ctx, stages)
		if !errors.Is(err, ErrMoved) && !errors.Is(err, holdfast.ErrCancelled) {
			break
		}
	}
	return holdfast.None, err
}

var builds = holdfast.NewWorkflow[[]string, holdfast.Void]("builds")

func reserving() holdfast.Part {
	return holdfast.Parts{holding, builds.Handle(buildAll), Build.Handle(func(ctx context.Context, stage Stage) (holdfast.Void, error) {
		began := time.Now() // It precedes the check, so it also precedes the next reservation.
		if _, err := build(ctx, stage); err != nil {
			return holdfast.None, err
		}
		fmt.Printf("stage %d %s %s\n", began.UnixNano(), stage.Under.Token, stage.Name)
		time.Sleep(300 * time.Millisecond)
		return holdfast.None, nil
	}, holdfast.Pool("builders"))}
}

var stageLine = regexp.MustCompile(`stage \d+ \S+ \S+`)

// stagesOf returns the lines of the stages that a worker has begun, in their order.
func stagesOf(worker *mortal) []string {
	return slices.Sorted(slices.Values(stageLine.FindAllString(worker.output.String(), -1)))
}

// wholeBuilds returns the stages of each reservation of a worker. It reports reservations that interleave.
func wholeBuilds(t *testing.T, worker *mortal) (list []string) {
	var order []string
	names := map[string][]string{}
	for _, line := range stagesOf(worker) {
		fields := strings.Fields(line)
		token, name := fields[2], fields[3]
		if len(names[token]) == 0 {
			order = append(order, token)
		} else if order[len(order)-1] != token {
			t.Errorf("%s has run after the next reservation of its worker began", name)
		}
		names[token] = append(names[token], name)
	}

	for _, token := range order {
		list = append(list, strings.Join(slices.Compact(names[token]), " "))
	}
	return list
}

func TestReservedWorkerServesOneRunAtATimeThroughKills(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	address := livetest.FreeAddress(t)
	serve := []string{"serve", "--listen", address, "--data", t.TempDir()}
	node := startMortal(t, "return", serve...)
	node.await(t, "serving")
	c := holdfast.Dial("http://" + address).With(t.Context())

	// The runs go on until all outages are over, however slow the machine is.
	var runs [][]string
	submit := func(count int) {
		for range count {
			id := fmt.Sprint(len(runs))
			stages := []string{id + "/fetch", id + "/compile", id + "/upload"}
			runs = append(runs, stages)
			must(builds.Submit(c, id, stages))
		}
	}
	var workers []*mortal
	addBusyWorker := func() *mortal {
		worker := startMortal(t, "return", "work", "--pool", "builders", "--slots", "2", "--server", address)
		workers = append(workers, worker)
		for !strings.Contains(worker.output.String(), "/fetch\n") && worker.running.Err() == nil {
			submit(1)
			time.Sleep(200 * time.Millisecond)
		}
		return worker
	}

	addBusyWorker()
	addBusyWorker().kill()
	drained := addBusyWorker()
	is(t, drained.process.Signal(syscall.SIGTERM), nil)
	addBusyWorker()
	submit(6)
	node.kill()
	startMortal(t, "return", serve...).await(t, "serving")

	for id := range runs {
		is(t, errorOf(builds.Result(c, fmt.Sprint(id))), nil)
	}
	<-drained.running.Done()

	var whole []string
	for _, worker := range workers {
		whole = append(whole, wholeBuilds(t, worker)...)
	}
	for _, stages := range runs {
		if want := strings.Join(stages, " "); !slices.Contains(whole, want) {
			t.Errorf("no reservation has run %s", want)
		}
	}
	t.Logf("%d runs have used %d reservations", len(runs), len(whole))
}
