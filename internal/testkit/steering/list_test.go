//go:build integration

package steering

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a list by status has the runs that the list of all shows with that status, and a schedule's filter has only its runs.

func listRuns(t *testing.T, c *holdfast.Client, workflow, status string) (runs []answer.Workflow, _ error) {
	r := client.Request{Operation: client.ListRuns, Kind: workflow, Status: status, Limit: 7}
	for more := true; more; more = r.After != "" {
		reply, err := c.Conn().Invoke(bounded(t), r)
		if err != nil {
			return nil, err
		}
		var page answer.WorkflowPage
		if err := json.Unmarshal(reply.Body, &page); err != nil {
			return nil, err
		}
		runs, r.After = append(runs, page.Workflows...), page.Next
	}
	slices.SortFunc(runs, func(a, b answer.Workflow) int { return strings.Compare(a.ID, b.ID) })
	return runs, nil
}

// wantListsByStatus compares the list of each status with that of all runs, and their numbers with a text.
func wantListsByStatus(t *testing.T, c *holdfast.Client, workflow, want string) {
	t.Helper()
	all, err := listRuns(t, c, workflow, "")
	must(t, err)

	var counts []string
	for _, status := range []string{"scheduled", "running", "completed", "failed", "cancelled", "terminated"} {
		got, err := listRuns(t, c, workflow, status)
		must(t, err)
		chosen := slices.DeleteFunc(slices.Clone(all), func(w answer.Workflow) bool { return w.Status != status })
		if a, b := fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", chosen); a != b {
			t.Errorf("%s: got %s, want %s", status, a, b)
		}
		counts = append(counts, fmt.Sprint(len(got), " ", status))
	}
	if got := strings.Join(counts, ", "); want != "" && got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestListsByStatusHaveTombstonesAndTheRunsOfAnEarlierName(t *testing.T) {
	t.Parallel()
	appOf := func(w holdfast.Workflow[string, holdfast.Void]) *holdfast.App {
		never := holdfast.NewSignal[holdfast.Void](w, "never")
		return holdfast.NewApp("lists", w.Handle(func(ctx *holdfast.WorkflowContext, fate string) (holdfast.Void, error) {
			switch fate {
			case "completed":
				return holdfast.None, nil
			case "failed":
				return holdfast.None, holdfast.ErrConflict
			}
			return never.Receive(ctx).Await(ctx)
		}))
	}
	ship := holdfast.NewWorkflow[string, holdfast.Void]("ship")
	config := server.Config{DataDir: t.TempDir(), Partitions: 2}
	n := serve(t, appOf(ship), config)
	c := n.Client().With(bounded(t))

	for number := range 150 { // enough for the index to answer
		id, fate := fmt.Sprint(number), []string{"completed", "failed", "cancelled", "terminated", "running"}[number%5]
		_, err := ship.Submit(c, id, fate)
		must(t, err)
		switch fate {
		case "cancelled":
			must(t, ship.Cancel(c, id))
		case "terminated":
			must(t, ship.Terminate(c, id))
		case "running":
			continue
		}
		_, _ = ship.Result(c, id) // it waits for the end, which the lists check
	}
	_, err := n.Client().Conn().Invoke(bounded(t), client.Request{Operation: client.Start, Kind: "ship", Key: "later", Body: []byte(`""`), Delay: time.Hour})
	must(t, err)
	for _, id := range []string{"0", "1"} { // their tombstones are terminated
		_, err = n.Client().Conn().Invoke(bounded(t), client.Request{Operation: client.Erase, Kind: "ship", Key: id})
		must(t, err)
	}

	check := func(n *node) {
		for _, c := range []*holdfast.Client{n.Client(), holdfast.Dial(n.Addr())} {
			wantListsByStatus(t, c, "ship", "1 scheduled, 30 running, 29 completed, 29 failed, 30 cancelled, 32 terminated")
			if runs, err := listRuns(t, c, "ship", "terminated"); err != nil || !runs[0].Tombstone {
				t.Errorf("got %+v, %v, want a tombstone first", runs, err)
			}
			for _, name := range []string{"shop", `\schedule`} {
				_, want := listRuns(t, c, name, "")
				if _, got := listRuns(t, c, name, "failed"); got == nil || fmt.Sprint(got) != fmt.Sprint(want) {
					t.Errorf("%s: got %v, want %v", name, got, want)
				}
			}
		}
	}
	check(n)
	must(t, n.running.Stop())

	n = serve(t, appOf(holdfast.NewWorkflow[string, holdfast.Void]("deliver")), config)
	check(n)
	wantListsByStatus(t, n.Client(), "deliver", "0 scheduled, 0 running, 0 completed, 0 failed, 0 cancelled, 0 terminated")
}

// startSchedules gives four schedules with similar ids an open run each.
func startSchedules(t *testing.T, c *holdfast.ClientContext) {
	for _, id := range []string{"acme", "big-acme", "globex", "acme@eu"} {
		must(t, syncJob.PutSchedule(c, id, holdfast.Plan{When: holdfast.Every(1000 * time.Hour)}, job{Connector: "Acme@globex.example"}))
		must(t, syncJob.RunSchedule(c, id))
		livetest.Eventually(t, "the run has started", func() bool { return len(openRunsOf(t, c, id)) == 1 })
	}
}

func openRunsOf(t *testing.T, c *holdfast.ClientContext, schedule string) []holdfast.FoundRun {
	runs, err := collect(syncJob.FindRuns(c, holdfast.RunFilter{Schedule: schedule, Open: true}))
	must(t, err)
	return runs
}

// wantCancelOfAcme cancels the runs of one schedule. It checks a part of the answer, and the open runs of that schedule.
func wantCancelOfAcme(t *testing.T, address, answer string) {
	t.Helper()
	response, err := http.Post("http://"+address+"/v1/bulk/workflows/cancel?name=sync&schedule=acme&is=active&until=0s", "", http.NoBody)
	must(t, err)
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), answer) {
		t.Errorf("got %s, want %s", body, answer)
	}

	c := holdfast.Dial(address).With(bounded(t))
	livetest.Eventually(t, "the action has taken effect", func() bool { return len(openRunsOf(t, c, "acme")) == 0 })
	for _, id := range []string{"big-acme", "globex", "acme@eu"} {
		if runs := openRunsOf(t, c, id); len(runs) != 1 {
			t.Errorf("%s has the open runs %v, want one", id, runs)
		}
	}
}

func TestCancellingTheRunsOfAScheduleSparesThoseOfOthers(t *testing.T) {
	t.Parallel()
	n := serve(t, newWitness().app(), server.Config{})
	startSchedules(t, n.Client().With(bounded(t)))
	wantCancelOfAcme(t, n.Addr(), `"matched":1,"done":1`)
}
