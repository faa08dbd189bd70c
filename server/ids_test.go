//go:build integration

package server

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
)

// Goal: ids for the outside world belong to one piece of work, also if the log goes back. Method: servers continue from
// copies of one directory, which is what a restore or the takeover by a follower gives them.

var (
	tills       = holdfast.NewEntity[tally]("till")
	takePayment = holdfast.NewUpdate[string, holdfast.Void](tills, "pay")
	chargePayer = holdfast.NewActivity[string, string]("charge")
	checkOut    = holdfast.NewWorkflow[holdfast.Void, []string]("checkout")
	namePayer   = holdfast.NewSignal[string](checkOut, "payer")
)

// kiosk is a server whose activities report their attempts. The activity of the payer "slow" runs until the server stops.
type kiosk struct {
	*runningServer
	c        *holdfast.ClientContext
	attempts chan holdfast.Attempt
}

func openKiosk(t *testing.T, c Config) *kiosk {
	s := &kiosk{attempts: make(chan holdfast.Attempt, 100)}
	var options []holdfast.ActivityOption
	for _, pool := range c.Pools {
		options = append(options, holdfast.Pool(pool))
	}
	c.App = holdfast.NewApp("kiosk",
		takePayment.Handle(func(ctx *holdfast.UpdateContext[tally], payer string) (holdfast.Void, error) {
			chargePayer.Send(ctx, payer)
			return holdfast.None, nil
		}),
		chargePayer.Handle(func(ctx context.Context, payer string) (string, error) {
			s.attempts <- holdfast.AttemptFrom(ctx)
			if payer == "slow" {
				<-ctx.Done()
			}
			return holdfast.AttemptFrom(ctx).ID, ctx.Err()
		}, options...),
		checkOut.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) ([]string, error) {
			payer, err := namePayer.Receive(ctx).Await(ctx)
			if err != nil {
				return nil, err
			}
			local, err := holdfast.Step(ctx, "local", func(ctx context.Context) (string, error) { return holdfast.AttemptFrom(ctx).ID, nil })
			if err != nil {
				return nil, err
			}
			token := ctx.NewID()
			charge, err := chargePayer.Call(ctx, payer)
			return []string{local, token, charge}, err
		}))
	s.runningServer = startServer(t, c).waitReady()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	s.c = s.Client().With(ctx)
	return s
}

func (s *kiosk) pay(payer string) holdfast.Attempt {
	s.t.Helper()
	if _, err := takePayment.Call(s.c, "t", payer); err != nil {
		s.t.Fatal(err)
	}
	return <-s.attempts
}

func (s *kiosk) begin(id string) {
	s.t.Helper()
	if _, err := checkOut.Submit(s.c, id, holdfast.None); err != nil {
		s.t.Fatal(err)
	}
}

// finish returns the ids that a run has seen.
func (s *kiosk) finish(id, payer string) []string {
	s.t.Helper()
	if err := namePayer.Submit(s.c, id, payer); err != nil {
		s.t.Fatal(err)
	}
	ids, err := checkOut.Result(s.c, id)
	if err != nil {
		s.t.Fatal(err)
	}
	<-s.attempts
	return ids
}

func copyOfDirectory(t *testing.T, dir string) Config {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(to, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return Config{DataDir: to}
}

func wantDistinct(t *testing.T, ids []string) {
	t.Helper()
	if unique := slices.Compact(slices.Sorted(slices.Values(ids))); len(unique) != len(ids) {
		t.Errorf("got %d different ids in %q", len(unique), ids)
	}
}

func TestCopiesOfDataShareOnlyTheIDsOfTheSameWork(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	original := openKiosk(t, Config{DataDir: dir, Partitions: 1})
	original.begin("same")
	original.begin("other")
	endAll(t, original.runningServer)

	var same [][]string
	var others []string
	for _, payer := range []string{"ann", "bob"} {
		s := openKiosk(t, copyOfDirectory(t, dir))
		for range 10 {
			others = append(others, s.pay("eve").ID)
		}
		s.begin("new")
		others = slices.Concat(others, s.finish("new", "eve"), s.finish("other", payer))
		same = append(same, s.finish("same", "eve"))
		endAll(t, s.runningServer)
	}
	wantDistinct(t, append(others, same[0]...))
	if !slices.Equal(same[0], same[1]) {
		t.Errorf("the same steps of one run got %q and %q", same[0], same[1])
	}
}

func TestNewInstallationsMakeDifferentIDs(t *testing.T) {
	t.Parallel()
	var ids []string
	for _, c := range []Config{{DataDir: t.TempDir(), Partitions: 1}, {DataDir: t.TempDir(), Partitions: 1}, memoryConfig(t), memoryConfig(t)} {
		s := openKiosk(t, c)
		s.begin("first")
		ids = append(ids, s.finish("first", "ann")...)
		endAll(t, s.runningServer)
	}
	wantDistinct(t, ids)
}

func TestRepeatOfAnAttemptKeepsItsIDAndHasAnotherExecution(t *testing.T) {
	t.Parallel()
	wantRepeat := func(t *testing.T, dir string, first holdfast.Attempt) {
		s := openKiosk(t, Config{DataDir: dir, ShutdownTimeout: time.Second})
		s.wantFormatNow(msg.FormatNewest)
		if repeat := <-s.attempts; repeat.ID != first.ID || repeat.Execution == first.Execution || repeat.Execution == "" {
			t.Errorf("got %+v and then %+v, want one ID and two executions", first, repeat)
		}
		t.Log("the stop of the second server:", s.end())
	}

	t.Run("from format 3", func(t *testing.T) {
		// Release 0.9.0 gave this to the activity, and was stopped during it.
		first := holdfast.Attempt{ID: "a1fc6e73fbe4b51a4015f8f5d2f07284", Execution: "22b7ba2c655e880095489435d9ed73a5"}
		wantRepeat(t, storedData(t, "kiosk-format3-interrupted"), first)
	})
	t.Run("from format 7", func(t *testing.T) {
		first := holdfast.Attempt{ID: "16d963eb56065523828188de9dceb349", Execution: "3fedf0735ac6fc76df74f6e5b349ae28"}
		wantRepeat(t, goldentest.Format7(t, "kiosk-interrupted"), first)
	})
	t.Run("from this version", func(t *testing.T) {
		dir := t.TempDir()
		s := openKiosk(t, Config{DataDir: dir, Partitions: 1, ShutdownTimeout: time.Second})
		first := s.pay("slow")
		t.Log("the stop of the first server:", s.end())

		wantRepeat(t, dir, first)
	})
}
