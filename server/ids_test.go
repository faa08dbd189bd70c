//go:build integration

package server

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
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

func (s *kiosk) wantFormat(format string) {
	s.t.Helper()
	livetest.Eventually(s.t, "the data has format "+format, func() bool {
		_, overview := s.ask("GET", "/v1/overview", "")
		return strings.Contains(overview, `"format":`+format)
	})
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
	for name, keep := range map[string]bool{"from before the raise": true, "from after the raise": false} {
		t.Run(name, func(t *testing.T) {
			c := Config{DataDir: t.TempDir(), Partitions: 1, KeepFormat: keep, ShutdownTimeout: time.Second}
			s := openKiosk(t, c)
			first := s.pay("slow")
			s.wantFormat(map[bool]string{true: "3", false: "7"}[keep])
			t.Log("the stop of the first server:", s.end())

			c.KeepFormat = false
			s = openKiosk(t, c)
			s.wantFormat("7")
			if repeat := <-s.attempts; repeat.ID != first.ID || repeat.Execution == first.Execution || repeat.Execution == "" {
				t.Errorf("got %+v and then %+v, want one ID and two executions", first, repeat)
			}
			t.Log("the stop of the second server:", s.end())
		})
	}
}

func TestProgramWithoutWorkflowsAndActivitiesKeepsItsFormat(t *testing.T) {
	t.Parallel()
	s := &kiosk{runningServer: startServer(t, Config{DataDir: t.TempDir(), Partitions: 1}).waitReady()}
	s.wantFormat("3")
	endAll(t, s.runningServer)
}

func TestClusterServesBesideAnOlderNodeAndRaisesItsFormatAfterIt(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	c := Config{Cluster: database.ForTest(t).URL(), Partitions: 2, Groups: 2, KeepFormat: true}
	old := openKiosk(t, c)
	conn, err := pgx.Connect(t.Context(), c.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	if _, err := conn.Exec(t.Context(), "UPDATE holdfast.node SET format = $1", msg.ReaderAnnounced); err != nil {
		t.Fatal(err)
	}
	c.KeepFormat = false
	newer := openKiosk(t, c)
	livetest.Eventually(t, "the newer node has a log group", func() bool {
		var owners int
		return conn.QueryRow(t.Context(), "SELECT count(DISTINCT owner) FROM holdfast.log_group").Scan(&owners) == nil && owners == 2
	})
	for _, id := range []string{"a", "b", "c", "d"} {
		newer.begin(id)
	}
	var format int
	if err := conn.QueryRow(t.Context(), "SELECT format FROM holdfast.cluster").Scan(&format); err != nil || format != msg.ReaderRows {
		t.Fatalf("got format %d, %v; want 3 while the older node runs", format, err)
	}
	endAll(t, old.runningServer)
	newer.wantFormat("7")
	wantDistinct(t, slices.Concat(newer.finish("a", "ann"), newer.finish("b", "ann")))
	endAll(t, newer.runningServer)
}
