//go:build integration

package server

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: journals fit their code after a move to other partitions and affinities. Method: runs begin in a directory,
// which is imported into a real database and exported again.

type returnParcel struct {
	Note  string
	Reply holdfast.Address[int]
}

// counterDesk is an application whose kind desk is in an affinity, unless that is empty.
type counterDesk struct {
	jarApp
	post, count holdfast.Workflow[int, int]
	onward      holdfast.Signal[int]
	passed      holdfast.Query[holdfast.Void, int]
	counted     holdfast.Query[holdfast.Void, int]
}

func newCounterDesk(affinity string) counterDesk {
	desks := holdfast.NewEntity[int]("desk")
	if affinity != "" {
		desks = holdfast.NewEntityIn[int](holdfast.NewAffinity[string](affinity), "desk")
	}
	done := holdfast.NewUpdate[int, int](desks, "done")
	take := holdfast.NewUpdate[returnParcel, int](holdfast.NewEntity[int]("office"), "take")
	d := counterDesk{post: holdfast.NewWorkflow[int, int]("post"), count: holdfast.NewWorkflow[int, int]("count")}
	d.onward = holdfast.NewSignal[int](d.post, "onward")
	d.passed = holdfast.NewQuery[holdfast.Void, int](d.post, "passed")
	d.counted = holdfast.NewQuery[holdfast.Void, int](d.count, "counted")
	d.App = holdfast.NewApp("jars",
		done.Handle(func(_ *holdfast.UpdateContext[int], n int) (int, error) { return n, nil }),
		take.Handle(func(*holdfast.UpdateContext[int], returnParcel) (int, error) { return 1, nil }),
		d.post.Handle(func(ctx *holdfast.WorkflowContext, note int) (n int, err error) {
			d.passed.Answer(ctx, func(holdfast.Void) (int, error) { return n, nil })
			if n, err = take.Call(ctx, "o", returnParcel{strings.Repeat("n", note), done.To("k")}); err != nil {
				return 0, err
			}
			return d.onward.Receive(ctx).Await(ctx)
		}),
		d.count.Handle(func(ctx *holdfast.WorkflowContext, amount int) (n int, err error) {
			d.counted.Answer(ctx, func(holdfast.Void) (int, error) { return n, nil })
			n, err = done.Call(ctx, "k", amount)
			return n, err
		}).Locks(func(int) []holdfast.Ref { return []holdfast.Ref{desks.Ref("k")} }))
	return d
}

// noteBytes are sizes for which a journal has the whole input: in any step, in early steps, and never.
var noteBytes = []int{0, 2000, 5000}

func (d counterDesk) begin(t *testing.T, dir string) {
	t.Helper()
	s := startServer(t, Config{DataDir: dir, Partitions: 8, App: d.App}).waitReady()
	c := s.Client().With(t.Context())
	for _, size := range noteBytes {
		if _, err := d.post.Submit(c, fmt.Sprint(size), size); err != nil {
			t.Fatal(err)
		}
		livetest.Eventually(t, "the address was passed", func() bool {
			n, err := d.passed.Call(c, fmt.Sprint(size), holdfast.None)
			return err == nil && n == 1
		})
	}
	if got, err := d.count.Call(c, "c", 3); got != 3 {
		t.Fatalf("got %d, %v, want 3", got, err)
	}
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
}

func (d counterDesk) finish(t *testing.T, dir string) {
	t.Helper()
	s := startServer(t, Config{DataDir: dir, App: d.App}).waitReady()
	c := s.Client().With(t.Context())
	if got, err := d.counted.Call(c, "c", holdfast.None); got != 3 {
		t.Errorf("the ended run answers %d, %v, want 3", got, err)
	}
	for _, size := range noteBytes {
		if err := d.onward.Submit(c, fmt.Sprint(size), 7); err != nil {
			t.Fatal(err)
		}
		if got, err := d.post.Call(c, fmt.Sprint(size), size); got != 7 {
			t.Errorf("a note of %d bytes: got %d, %v, want 7", size, got, err)
		}
	}
}

func TestRunsContinueAndAnswerAfterAMoveToOtherAffinities(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	for _, change := range [][2]string{{"", "customer"}, {"customer", ""}} {
		t.Run(fmt.Sprint(change), func(t *testing.T) {
			url := database.ForTest(t).URL()
			first, last := t.TempDir(), filepath.Join(t.TempDir(), "new")
			newCounterDesk(change[0]).begin(t, first)
			changed := newCounterDesk(change[1])
			changed.command(t, 0, "new affinity: desk", "import", "--cluster", url, "--data", first, "--partitions=5", "--groups=2")
			changed.command(t, 0, last, "export", "--cluster", url, "--data", last)
			changed.finish(t, last)
		})
	}
}
