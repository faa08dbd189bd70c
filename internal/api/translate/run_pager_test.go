package translate_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Goal: a loop over a list of runs searches once, and gets what a search for each page would. Method: a Door shows its
// runs to package scan, and counts the searches and the runs that they visit.

// runStore is a Door with the runs of the workflow "bill" in two partitions. It has no index.
type runStore struct {
	mutex    sync.Mutex
	runs     map[string]*msg.Workflow
	parked   *msg.Parked // of each run
	clock    msg.Time
	visits   int          // of searches; reads of single runs do not count
	searches []msg.Survey // the first slice of each, in partition 0
	changed  []string
}

// put starts a run, or moves its start to the present.
func (d *runStore) put(id, customer string) *msg.Workflow {
	if d.runs == nil {
		d.runs = map[string]*msg.Workflow{}
	}
	d.clock++
	d.runs[id] = &msg.Workflow{Status: msg.WorkflowRunning, StartedAt: d.clock, Attributes: []msg.Header{{Name: "customer", Value: `"` + customer + `"`}}}
	return d.runs[id]
}

// billsOf returns a store in which each third run belongs to ann, and their ids, the newest first.
func billsOf(count int) (d *runStore, ofAnn []string) {
	d = new(runStore)
	for n := range count {
		id := fmt.Sprintf("%04d", n)
		d.put(id, []string{"ann", "bob", "cy"}[n%3])
		if n%3 == 0 {
			ofAnn = append(ofAnn, id)
		}
	}
	slices.Reverse(ofAnn)
	return d, ofAnn
}

func (*runStore) Ready() error { return nil }

func (*runStore) Describe() program.Description {
	return program.Description{Kinds: []msg.Kind{{Name: "bill", Form: msg.FormWorkflow, Attributes: []string{"customer"}}}}
}

func (d *runStore) Do(_ context.Context, r *msg.Request) msg.Reply {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	if r.Operation == msg.OperationCancel {
		d.changed = append(d.changed, r.Target.Key)
	}
	if r.Operation != msg.OperationSurvey {
		return msg.Reply{Found: true}
	}

	var views scan.Views
	s, _ := views.Begin(r.Survey, 0, d.clock)
	if s.Key == "" && s.Partition == 0 {
		d.searches = append(d.searches, s.Survey)
	}
	show := func(id string, w *msg.Workflow) {
		if w != nil && int(id[len(id)-1])%2 == int(s.Partition) {
			s.Add(&scan.Instance{Ref: msg.Ref{Kind: "bill", Key: id}, Workflow: w, Parked: d.parked, Parts: header{w: w}})
		}
	}
	if s.Key != "" {
		show(s.Key, d.runs[s.Key])
	} else {
		for id, w := range d.runs {
			show(id, w)
		}
		d.visits += s.Examined
	}
	s.Partitions = 2
	return msg.Reply{Found: true, Findings: views.End(s)}
}

type header struct {
	scan.Parts
	w *msg.Workflow
}

func (h header) Header() *msg.Workflow { return new(*h.w) }
func (header) State() msg.Snapshot     { return msg.Snapshot{} }

// connections returns a new node for each way to reach a Door.
var connections = map[string]func(*testing.T, *runStore) client.Conn{
	"process": func(_ *testing.T, d *runStore) client.Conn { return translate.NewConn(d) },
	"http": func(t *testing.T, d *runStore) client.Conn {
		s := httptest.NewServer(httpapi.New(httpapi.Config{Door: d}))
		t.Cleanup(s.Close)
		return client.HTTP(s.URL)
	},
}

func eachConnection(t *testing.T, test func(t *testing.T, open func(*runStore) client.Conn)) {
	for name, open := range connections {
		t.Run(name, func(t *testing.T) { test(t, func(d *runStore) client.Conn { return open(t, d) }) })
	}
}

// loop is a caller that reads one page after the other.
type loop struct {
	client.Request
	ids []string
}

func findLoop(filter string, limit int) *loop {
	return &loop{Request: client.Request{Operation: client.FindRuns, Kind: "bill", Body: []byte(filter), Limit: limit}}
}

func statusLoop(status string, limit int) *loop {
	return &loop{Request: client.Request{Operation: client.ListRuns, Kind: "bill", Status: status, Limit: limit}}
}

const ofAnn = `{"attribute":"customer","value":"ann"}`

// next reads a page, and reports whether another follows.
func (l *loop) next(t *testing.T, conn client.Conn) bool {
	t.Helper()
	reply, err := conn.Invoke(t.Context(), l.Request)
	var page answer.FoundRuns
	if err != nil || json.Unmarshal(reply.Body, &page) != nil {
		t.Fatalf("got %s, %v", reply.Body, err)
	}
	for _, run := range page.Workflows {
		l.ids = append(l.ids, run.ID)
	}
	l.After = page.Next
	return page.Next != ""
}

// finish reads the other pages, from each node in turn.
func (l *loop) finish(t *testing.T, want []string, nodes ...client.Conn) {
	t.Helper()
	for page := 0; l.next(t, nodes[page%len(nodes)]); page++ {
	}
	if !slices.Equal(l.ids, want) {
		t.Errorf("got %d runs %v, want %d %v", len(l.ids), l.ids, len(want), want)
	}
}

func TestLoopWithAnAttributeVisitsEachRunOnceForEachNode(t *testing.T) {
	eachConnection(t, func(t *testing.T, open func(*runStore) client.Conn) {
		for nodes := 1; nodes <= 2; nodes++ {
			d, want := billsOf(1800)
			findLoop(ofAnn, 100).finish(t, want, []client.Conn{open(d), open(d)}[:nodes]...)
			if d.visits != nodes*1800 {
				t.Errorf("%d nodes: got %d visits of 1800 runs", nodes, d.visits)
			}
		}
	})
}

func TestLaterPageLeavesOutTheRunsThatNoLongerMatch(t *testing.T) {
	eachConnection(t, func(t *testing.T, open func(*runStore) client.Conn) {
		d, want := billsOf(600)
		node := open(d)
		l := findLoop(`{"attribute":"customer","value":"ann","open":true}`, 100)
		l.next(t, node)

		d.runs["0000"].Status = msg.WorkflowCompleted
		d.runs["0003"].Attributes[0].Value = `"bob"`
		d.put("0006", "ann")
		delete(d.runs, "0009")

		l.finish(t, want[:len(want)-4], node)
	})
}

func TestLoopNeverUsesTheSearchOfAnotherLoopOrFilter(t *testing.T) {
	eachConnection(t, func(t *testing.T, open func(*runStore) client.Conn) {
		d, before := billsOf(600)
		node := open(d)
		early, late := findLoop(ofAnn, 100), findLoop(ofAnn, 100)
		early.next(t, node)
		d.runs["0001"].Attributes[0].Value = `"ann"`
		after := slices.Insert(slices.Clone(before), len(before)-1, "0001")
		late.next(t, node)
		again, other := *early, *early

		other.Body, other.ids, other.Limit = []byte(`{"attribute":"customer","value":"dan"}`), nil, 1
		other.finish(t, nil, node)
		late.finish(t, after, node)
		early.finish(t, before, node)
		again.ids = slices.Clone(before[:100])
		again.finish(t, after, node)
	})
}

func TestOnlyTheFirstPageCountsTheRunsOfAPeriod(t *testing.T) {
	eachConnection(t, func(t *testing.T, open func(*runStore) client.Conn) {
		d, _ := billsOf(250)
		node := open(d)
		for l := findLoop(`{"since":"1970-01-01T00:00:00Z"}`, 100); l.next(t, node); {
		}

		var uncounted []bool
		for n := range d.searches {
			uncounted = append(uncounted, scan.FitsIndex(&d.searches[n]) && d.searches[n].Uncounted)
		}
		if !slices.Equal(uncounted, []bool{false, true, true}) {
			t.Errorf("got %v, want two uncounted pages from the index after the first", uncounted)
		}
	})
}

func TestListOfRunningRunsHasEachOnceAlthoughTheirStartsMove(t *testing.T) {
	eachConnection(t, func(t *testing.T, open func(*runStore) client.Conn) {
		d, _ := billsOf(7)
		node := open(d)
		l := statusLoop("running", 2)
		for l.next(t, node) {
			for _, id := range []string{"0006", "0003", "0001", "0000"} {
				d.put(id, "ann")
			}
		}

		slices.Sort(l.ids)
		if got := strings.Join(l.ids, " "); got != "0000 0001 0002 0003 0004 0005 0006" {
			t.Errorf("got %s, want each of the seven once", got)
		}
	})
}

func TestListOfRunningRunsRepeatsNoPageOfAnotherNode(t *testing.T) {
	eachConnection(t, func(t *testing.T, open func(*runStore) client.Conn) {
		d, _ := billsOf(7)
		node, other, l := open(d), open(d), statusLoop("running", 2)
		l.next(t, node)
		l.next(t, other)

		l.finish(t, strings.Fields("0006 0005 0004 0003 0002 0001 0000"), node)
	})
}

func TestEachStatusAsksTheIndex(t *testing.T) {
	eachConnection(t, func(t *testing.T, open func(*runStore) client.Conn) {
		d := &runStore{}
		want := map[string][]string{}
		for status := msg.WorkflowRunning; status <= msg.WorkflowScheduled; status++ {
			for n := range 3 {
				id := fmt.Sprint(status, n)
				want[status.String()] = slices.Insert(want[status.String()], 0, id)
				if w := d.put(id, "ann"); status == msg.WorkflowScheduled {
					w.Due = msg.Never
				} else {
					w.Status = status
				}
			}
		}

		node := open(d)
		for status, ids := range want {
			statusLoop(status, 2).finish(t, ids, node)
		}
		for n := range d.searches {
			if !scan.FitsIndex(&d.searches[n]) {
				t.Errorf("the index cannot answer %+v", d.searches[n])
			}
		}
	})
}

func TestCursorsOfListsByIDAndByStatusAreNotMixedUp(t *testing.T) {
	eachConnection(t, func(t *testing.T, open func(*runStore) client.Conn) {
		d, _ := billsOf(3)
		node := open(d)
		byID, byStatus := statusLoop("failed", 1), statusLoop("running", 1)
		byID.After = "MDAwMQ" // the id 0001, as release 0.9.0 has it
		byStatus.next(t, node)
		byStatus.Status = ""

		for want, l := range map[string]*loop{"begin again": byID, "want the next of the previous page": byStatus} {
			if _, err := node.Invoke(t.Context(), l.Request); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("after %s: got %v, want %q", l.After, err, want)
			}
		}
	})
}

func TestOnlyTheRunsOfOneScheduleAreListedAndCancelled(t *testing.T) {
	const first, second = "acme@2026-01-01T00:00:00Z", "acme@2026-01-02T00:00:00.5Z"
	d := &runStore{}
	for _, id := range []string{
		first, "big-" + first, "acme@eu@2026-01-01T00:00:00Z", "acme@1", "acme@", first + "/child", first + "@2026-01-01T00:00:00Z",
		"Acme@2026-01-01T00:00:00Z", "acme@2026-01-01T00:00:00+01:00", second, "acme@example.com", "acme@example.org",
	} {
		d.put(id, "ann")
	}
	for _, open := range connections {
		findLoop(`{"schedule":"acme"}`, 1).finish(t, []string{second, first}, open(t, d))
		findLoop(`{"schedule":"acme@eu","prefix":"a"}`, 100).finish(t, []string{"acme@eu@2026-01-01T00:00:00Z"}, open(t, d))
	}

	cancel := func(filter string) string {
		w := httptest.NewRecorder()
		httpapi.New(httpapi.Config{Door: d}).ServeHTTP(w, httptest.NewRequest("POST", "/v1/bulk/workflows/cancel?until=0s&"+filter, http.NoBody))
		return w.Body.String()
	}
	for filter, want := range map[string]string{
		"schedule=acme": "the name of its workflow", "name=bill&schedule=": "has no value", "name=bill&schedule=acme": `"matched":2,"done":2`,
	} {
		if got := cancel(filter); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", filter, got, want)
		}
	}
	if slices.Sort(d.changed); !slices.Equal(d.changed, []string{first, second}) {
		t.Errorf("cancelled %v", d.changed)
	}
}
