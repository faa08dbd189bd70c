//go:build integration

package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: runs that wait during a deployment get the right edition, queue and place. Method: commands before and after
// deployments, on one server and on two nodes.

// fleet has the servers of one set of data.
type fleet struct {
	*connected
	config server.Config
	nodes  int
	client *holdfast.ClientContext
	stop   func()
}

func onServerAndCluster(t *testing.T, test func(*fleet)) {
	t.Helper()
	for _, nodes := range []int{1, 2} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			f := &fleet{connected: &connected{T: t}, nodes: nodes, stop: func() {}}
			f.config = server.Config{Partitions: 4, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
			if nodes == 1 {
				f.config.DataDir = t.TempDir()
			} else {
				f.config.Cluster = database.ForTest(t).URL()
				f.config.Groups = 2
			}
			defer func() { f.stop() }()
			test(f)
		})
	}
}

// deploy replaces all servers.
func (f *fleet) deploy(parts ...holdfast.Part) {
	f.Helper()
	f.stop()
	ctx, cancel := context.WithCancel(f.Context())
	var running sync.WaitGroup
	f.stop = func() {
		cancel()
		running.Wait()
	}
	for range f.nodes {
		f.config.App = holdfast.NewApp("shop", parts...)
		s, err := server.New(f.config)
		if err != nil {
			f.Fatal(err)
		}
		stop := livetest.Serve(f, s)
		running.Go(func() { // all nodes stop at once
			<-ctx.Done()
			_ = stop()
		})
		f.address = s.Addr()
		f.client = s.Client().With(ctx)
	}
}

// wantCheck fails the test unless the check of a program passes, with an output.
func (f *fleet) wantCheck(part holdfast.Part, pattern string, flags ...string) {
	f.Helper()
	f.wantCheckToExit(0, part, pattern, flags...)
}

// wantCheckToExit is wantCheck for any exit code.
func (f *fleet) wantCheckToExit(want int, part holdfast.Part, pattern string, flags ...string) {
	f.Helper()
	var output bytes.Buffer
	code := server.CheckWorkflows(f.Context(), holdfast.NewApp("shop", part), append(flags, "--server", f.address), &output, &output)
	if code != want || !regexp.MustCompile(pattern).Match(output.Bytes()) {
		f.Errorf("got the exit code %d and\n%swant %d and %s", code, &output, want, pattern)
	}
}

// cartOfEdition returns a loop without its earlier editions. From the second one on, it can be emptied.
func cartOfEdition(edition int) holdfast.Part {
	cart := holdfast.NewLoop[int]("cart")
	add, empty := holdfast.NewRequest[int, int](cart, "add"), holdfast.NewRequest[holdfast.Void, int](cart, "empty")
	return cart.Handle(func(ctx *holdfast.WorkflowContext, total *int) (bool, error) {
		added, emptied := add.Receive(ctx), empty.Receive(ctx)
		chosen, err := holdfast.Select(ctx, []holdfast.Awaitable{added, emptied}[:edition]...)
		switch chosen {
		case added:
			asked, _ := added.Await(ctx)
			*total += asked.In
			asked.Reply(ctx, *total, nil)
		case emptied:
			asked, _ := emptied.Await(ctx)
			asked.Reply(ctx, *total, nil)
			*total = 0
		}
		return false, err
	}).Edition(edition)
}

func TestDeploymentMovesIdleLoops(t *testing.T) {
	t.Parallel()
	onServerAndCluster(t, func(f *fleet) {
		f.deploy(cartOfEdition(1))
		for _, id := range []string{"ann", "bob"} {
			f.expect("workflow start cart "+id+" 0", id)
			f.expect("workflow request cart "+id+" add 5", `^5\n$`)
			f.await("workflows --edition 1", id+`.* add`)
		}
		f.wantCheck(cartOfEdition(2), "edition 2: 2 open runs")
		f.deploy(cartOfEdition(2))
		f.expect("workflow request cart ann empty", `^5\n$`)
		f.expect("workflow request cart ann add 100", `^100\n$`)
		f.await("workflows --edition 2", "bob")
		f.expect("workflow set-edition cart bob 1", "has not begun, so it takes the newest edition, which is 2")
	})
}

var (
	sale      = holdfast.NewWorkflow[holdfast.Void, string]("sale")
	saleEnd   = holdfast.NewSignal[holdfast.Void](sale, "end")
	saleState = holdfast.NewQuery[holdfast.Void, string](sale, "state")
)

// saleWith returns a function that makes a step, waits, and returns the step's result with a suffix.
func saleWith(step, suffix string) func(*holdfast.WorkflowContext, holdfast.Void) (string, error) {
	return func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		saleState.Answer(ctx, func(holdfast.Void) (string, error) { return step + suffix, nil })
		result, err := holdfast.Step(ctx, step, func(context.Context) (string, error) { return step, nil })
		if err == nil {
			_, err = saleEnd.Receive(ctx).Await(ctx)
		}
		return result + suffix, err
	}
}

func (f *fleet) beginSale(id string) {
	f.Helper()
	f.expect("workflow start sale "+id, id)
	f.await("workflows", id+`.*signal end`)
}

func (f *fleet) endSale(id, result string) {
	f.Helper()
	f.expect("workflow signal sale "+id+" end", `^$`)
	f.await("workflow describe sale "+id, `result +"`+result+`"`)
}

func TestDeploymentWithoutAnEditionIsRepairedBySetEdition(t *testing.T) {
	t.Parallel()
	onServerAndCluster(t, func(f *fleet) {
		f.deploy(sale.Handle(saleWith("charge", "")))
		f.beginSale("old")
		f.deploy(sale.Handle(saleWith("check", "")))
		f.beginSale("new")
		f.beginSale("next")
		repaired := sale.Handle(saleWith("check", " 3")).Edition(3).Earlier(2, saleWith("check", " 2")).Earlier(1, saleWith("charge", " 1"))
		f.deploy(repaired)
		f.await("workflows --is parked", `(?s)next.*new`)
		f.expect("bulk workflows set-edition 2 --name sale --dry-run", `(?s)3 matched.*sale/old does not replay in edition 2.*fail for 1 of 3`)
		f.expect("workflow set-edition sale new 2 --dry-run --json", `"dry_run":true`)
		f.expect("workflow set-edition sale old 2", "does not replay in edition 2")
		f.expect("workflow set-edition sale new 4", "does not bind that edition")
		f.expect("workflow set-edition sale none 2", "there is no workflow")
		f.expect("workflow set-edition sale new 0", "want a number from 1")
		f.expect("bulk workflows set-edition --name sale", "EDITION")
		f.expect("bulk workflows set-edition 2 --name sale --is parked", "2 matched, 2 done, 0 failed")
		f.expect("workflow query sale next state", "check 2")
		f.expect("workflow set-edition sale next 3 --json", `{"edition":3,"id":"next","name":"sale"}`)
		f.expect("workflow query sale next state", "check 3")
		f.expect("workflow history sale new", "edition 2")
		f.wantCheck(repaired, `(?s)3: 1 open run.*2: 1 open run.*1: 1 open run`)
		f.deploy(repaired)
		f.expect("workflow pause sale next", `^$`)
		f.expect("workflow query sale next state", "check 3")
		f.expect("workflow set-edition sale next 2", `^$`)
		f.expect("workflow query sale next state", "check 2")
		f.endSale("old", "charge 1")
		f.endSale("new", "check 2")
		f.expect("workflow set-edition sale new 3", "has ended")
	})
}

func TestDeploymentWithoutTheCodeOfEndedRunsFailsTheirQueries(t *testing.T) {
	t.Parallel()
	onServerAndCluster(t, func(f *fleet) {
		first, second := saleWith("charge", ""), saleWith("check", "")
		f.deploy(sale.Handle(first))
		for _, id := range []string{"one", "two"} {
			f.beginSale(id)
			f.endSale(id, "charge")
		}
		status, err := sale.Status(f.client, "two")
		if err != nil {
			f.Fatal(err)
		}
		expires := status.EndedAt.Add(time.Hour).UTC()
		without := sale.Handle(second).Edition(2).Retain(time.Hour)
		f.wantCheck(sale.Handle(second).Edition(2).Earlier(1, first), `(?s)edition 1: no open runs, but the queries of 2 ended runs need it.*0 problems\n`)
		f.wantCheck(without, "warning: .*queries of 2 ended runs would fail, because the program lacks edition 1; the last one expires at "+expires.Format(time.RFC3339))
		f.wantCheck(without, `"edition":1,"expires":"`+expires.Format("2006-01-02T15:04:05")+`.*"warning":true.*"count":2`, "--json")
		f.wantCheckToExit(1, sale.Handle(second), "2 ended runs, such as .*would be parked.*\nwarning: .*the steps of edition 1 have changed")
		f.wantCheck(sale.Handle(second), "warning: .*the steps of edition 1 have changed", "--open-only")
		f.deploy(without)
		if _, err := saleState.Call(f.client, "one", holdfast.None); !errors.Is(err, holdfast.ErrConflict) || strings.Contains(err.Error(), "restart") {
			f.Errorf("got %v, want a conflict without the advice to restart", err)
		}
	})
}

func TestDeploymentOfAQueueHoldsScheduledRuns(t *testing.T) {
	t.Parallel()
	onServerAndCluster(t, func(f *fleet) {
		binding, queue := sale.Handle(saleWith("charge", "")), holdfast.NewQueue("sales")
		f.deploy(binding)
		f.expect("workflow start sale one --delay 1h", "one")
		f.expect("workflow start sale two --delay 1h", "two")
		f.deploy(binding, sale.InQueue(queue, nil), queue.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}))
		f.beginSale("one") // a start without a delay brings the run forward
		f.expect("workflow start sale two", "two")
		f.await("workflow describe sale two", `status .*sales`)
		f.expect("workflow query sale two state", "has not got a permit")
		f.endSale("one", "charge")
		f.endSale("two", "charge")
	})
}

func TestDeploymentKeepsTheOrderAtALock(t *testing.T) {
	t.Parallel()
	onServerAndCluster(t, func(f *fleet) {
		book := holdfast.NewEntity[string]("book")
		sign := holdfast.NewUpdate[string, string](book, "sign")
		parts := []holdfast.Part{
			sign.Handle(func(ctx *holdfast.UpdateContext[string], name string) (string, error) {
				ctx.State += name + ";"
				return ctx.State, nil
			}),
			sale.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
				if _, err := saleEnd.Receive(ctx).Await(ctx); err != nil {
					return "", err
				}
				return sign.Call(ctx, "a", ctx.ID())
			}).Locks(func(holdfast.Void) []holdfast.Ref { return []holdfast.Ref{book.Ref("a")} }),
		}
		f.deploy(parts...)
		f.beginSale("holder")
		f.expect("workflow start sale second", "second")
		f.await("locks --json", `"waiting":1`)
		if _, err := sign.Submit(f.client, "a", "message"); err != nil {
			f.Fatal(err)
		}
		f.deploy(parts...)
		f.endSale("holder", "holder;")
		f.endSale("second", "holder;second;")
	})
}
