//go:build integration

package world_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	answers "github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: each time of a schedule runs once or counts as skipped, under every policy and despite all faults.
// Method: a client for each policy stores a schedule in the minutes around the end of summer time. It
// changes the policy, backfills, ends the rule, and compares the runs with the times. The world checks the overlaps.

var routine = holdfast.NewWorkflow[string, holdfast.Void]("routine")

// routinesBegin is 02:54:30 in Berlin. At 03:00 its clocks go back to 02:00.
var routinesBegin = time.Date(2026, 10, 25, 0, 54, 30, 0, time.UTC)

// doRoutine takes longer than a period. By the minute of its time, it fails, completes, or ends in a tail call.
func doRoutine(ctx *holdfast.WorkflowContext, in string) (holdfast.Void, error) {
	if in == "tail" {
		return holdfast.None, ctx.Sleep(time.Second)
	}
	if err := ctx.Sleep(80 * time.Second); err != nil {
		return holdfast.None, err
	}
	switch timeOfRun(ctx.ID()).Minute() % 3 {
	case 0:
		return holdfast.None, holdfast.ErrConflict
	case 1:
		return routine.Tail(ctx, "tail of "+ctx.ID(), "tail")
	}
	return holdfast.None, nil
}

func timeOfRun(id string) time.Time {
	_, text, _ := strings.Cut(id, "@")
	due, _ := time.Parse(time.RFC3339Nano, text)
	return due
}

// routineClient is a client that repeats each request until it has an answer.
type routineClient struct {
	*world.Client
	world *world.World
	typed *holdfast.ClientContext
}

func (c routineClient) persist(request func() error) {
	for err := request(); err != nil; err = request() {
		if !strings.Contains(err.Error(), msg.CodeUnavailable) && !strings.Contains(err.Error(), msg.CodeResourceExhausted) {
			c.world.Fail("a request about a schedule has failed: %v", err)
		}
		c.Sleep(time.Second)
	}
}

func (c routineClient) read(r client.Request, into any) {
	c.persist(func() error {
		reply, err := c.Conn().Invoke(c.Context(), r)
		if err != nil {
			return err
		}
		return json.Unmarshal(reply.Body, into)
	})
}

func (c routineClient) describe(id string) (s answers.Schedule) {
	c.read(client.Request{Operation: client.DescribeSchedule, Kind: "routine", Key: id}, &s)
	return s
}

// times returns the times in the ids of a schedule's runs, in order.
func (c routineClient) times(id string) (times []time.Time) {
	var page answers.WorkflowPage
	c.read(client.Request{Operation: client.ListRuns, Kind: "routine", Limit: 1000}, &page)
	for _, run := range page.Workflows {
		if strings.HasPrefix(run.ID, id+"@") {
			times = append(times, timeOfRun(run.ID))
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	return times
}

// follow stores a schedule by the minute for some minutes, and checks its runs.
func (c routineClient) follow(overlap holdfast.OverlapPolicy, rule holdfast.Schedule) {
	id, plan := string(overlap), holdfast.Plan{When: rule, Overlap: overlap, CatchUp: 24 * time.Hour, Jitter: 20 * time.Second}
	put := func() { c.persist(func() error { return routine.PutSchedule(c.typed, id, plan, "") }) }
	put()
	origin := c.describe(id).Next.Add(-time.Minute)
	c.Sleep(200 * time.Second)
	plan.Jitter = time.Hour
	put()
	c.persist(func() error {
		_, err := routine.Backfill(c.typed, id, origin.Add(-62*time.Minute), origin.Add(-time.Hour))
		return err
	})
	c.Sleep(5 * time.Minute)
	end := c.describe(id).Next
	plan.When = holdfast.At(routinesBegin.AddDate(1, 0, 0))
	put()
	s := c.describe(id)
	for ; s.Running != "" || s.Waiting > 0 || !slices.ContainsFunc(c.times(id), timeOfRun(s.LastRun).Equal); s = c.describe(id) {
		if c.Sleep(time.Minute); c.world.Now().Sub(routinesBegin) > 12*time.Hour {
			c.world.Fail("the schedule does not come to rest: %+v", s)
		}
	}
	c.Sleep(5 * time.Minute) // for starts that are under way
	if err := checkRoutines(overlap, c.times(id), origin, end, s.Skipped); err != nil {
		c.world.Fail("schedule %s: %v", id, err)
	}
}

// checkRoutines checks the times of the runs of a schedule that was due each minute after origin and before end.
func checkRoutines(overlap holdfast.OverlapPolicy, times []time.Time, origin, end time.Time, skipped int64) error {
	if len(times) < 4 || !times[0].Equal(origin.Add(-62*time.Minute)) || !times[2].Equal(origin.Add(-time.Hour)) {
		return fmt.Errorf("the runs %v do not begin with the three of the backfill before %v", times, origin)
	}
	times = times[3:]
	for n, due := range times {
		lossless := overlap == holdfast.AllowOverlap || overlap == holdfast.WaitOverlap
		if due.Sub(origin)%time.Minute != 0 || lossless && n > 0 && due.Sub(times[n-1]) != time.Minute {
			return fmt.Errorf("the runs %v are not those of each minute after %v", times, origin)
		}
	}
	if due := int64(end.Sub(origin)/time.Minute) - 1; int64(len(times))+skipped < due || due < 2 {
		return fmt.Errorf("%d times were due, but %d are skipped and these have run: %v", due, skipped, times)
	}
	return nil
}

// routines runs the world of a seed. Every fourth one is a cluster.
func routines(seed uint64) world.Result {
	app := holdfast.NewApp("routines", routine.Handle(doRoutine).
		Schedule("wall", holdfast.Plan{When: holdfast.CronIn("Europe/Berlin", "2,58 2 * * *"), CatchUp: time.Hour}, ""))
	c := world.Config{Seed: seed, Program: app.Program(), Rates: fault.All(), Start: msg.TimeOf(routinesBegin), Partitions: 3}
	if seed%4 == 0 {
		c.Nodes, c.NewProgram = 2, func(int) program.Program { return app.Program() }
	}
	w := world.New(c)
	for n, overlap := range []holdfast.OverlapPolicy{holdfast.AllowOverlap, holdfast.SkipOverlap, holdfast.WaitOverlap, holdfast.CancelOverlap} {
		w.Go(string(overlap), func(inner *world.Client) {
			c := routineClient{inner, w, holdfast.NewClient(inner.Conn()).With(inner.Context())}
			c.follow(overlap, []holdfast.Schedule{holdfast.Every(time.Minute), holdfast.CronIn("Europe/Berlin", "* * * * *")}[(n+int(seed))%2])
			if got := c.times("wall"); len(got) > 1 || len(got) == 1 && got[0].Format(time.TimeOnly) != "00:58:00" { // a late start has none
				w.Fail("the repeated hour has the runs %v, want the one at 00:58", got)
			}
		})
	}
	return w.Run()
}

func TestDueTimesRunOnceUnderEveryPolicy(t *testing.T) {
	t.Parallel()
	for seed := range uint64(fulltest.Count(4, 24)) {
		if result := routines(seed + 1); result.Violation != "" {
			t.Fatalf("seed %d: %s", seed+1, result.Violation)
		}
	}
}
