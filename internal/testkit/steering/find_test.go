//go:build integration

package steering

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: FindRuns yields each run once across its pages, or an error, and only to operators.

func TestLoopThatTerminatesRunsGetsEachOnceNewestFirst(t *testing.T) {
	t.Parallel()
	n := serve(t, newWitness().app(), server.Config{})
	c := n.Client().With(bounded(t))

	// Of each 25 runs, 12 belong to the connector of each client.
	want := map[string][]string{}
	for number := range 2500 {
		id := fmt.Sprintf("%04d", number)
		connector := []string{"process", "dial", "other"}[number%25/12]
		_, err := syncJob.Submit(c, id, job{Connector: connector})
		must(t, err)
		want[connector] = append(want[connector], id)
	}

	for connector, c := range map[string]*holdfast.ClientContext{"process": c, "dial": holdfast.Dial(n.Addr()).With(bounded(t))} {
		var got []holdfast.FoundRun
		for run, err := range syncJob.FindRuns(c, holdfast.RunFilter{Attribute: "connector", Value: connector, Open: true}) {
			must(t, err)
			must(t, syncJob.Terminate(c, run.ID))
			got = append(got, run)
		}
		wantNewestFirst(t, connector, got, want[connector])

		// Without an attribute, the index of runs answers, and the first page is smaller.
		all, err := collect(syncJob.FindRuns(c, holdfast.RunFilter{}))
		must(t, err)
		wantNewestFirst(t, connector+", all", all, slices.Concat(want["process"], want["dial"], want["other"]))

		for range syncJob.FindRuns(c, holdfast.RunFilter{}) {
			break // the iterator would panic if it went on
		}
	}

	open, err := collect(syncJob.FindRuns(c, holdfast.RunFilter{Open: true}))
	must(t, err)
	wantNewestFirst(t, "the other connector", open, want["other"])
}

func wantNewestFirst(t *testing.T, what string, got []holdfast.FoundRun, want []string) {
	t.Helper()
	var ids []string
	for _, run := range got {
		ids = append(ids, run.ID)
	}
	slices.Sort(ids)

	isOrdered := slices.IsSortedFunc(got, func(a, b holdfast.FoundRun) int { return b.StartedAt.Compare(a.StartedAt) })
	if !isOrdered || !slices.Equal(ids, slices.Sorted(slices.Values(want))) {
		t.Errorf("%s: got %d runs, in order: %v; want each of %d once, the newest first", what, len(got), isOrdered, len(want))
	}
}

// halfDoor has two partitions, of which only the first answers, with one run.
type halfDoor struct{}

func (halfDoor) Describe() program.Description { return program.Description{} }

func (halfDoor) Do(_ context.Context, r *msg.Request) msg.Reply {
	if r.Survey.Partition > 0 {
		return msg.Reply{}
	}
	row := msg.Row{Place: msg.Place{Time: 1, Ref: msg.Ref{Kind: "sync", Key: "a"}}, Detail: &msg.Detail{Workflow: new(msg.Workflow)}}
	return msg.Reply{Findings: &msg.Findings{Partitions: 2, Total: 1, Rows: []msg.Row{row}}}
}

func TestPartitionThatDoesNotAnswerIsAnError(t *testing.T) {
	partial := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"unavailable":[{"group":1}],"workflows":[{"id":"a"}],"next":""}`)
	}))
	defer partial.Close()

	for name, conn := range map[string]client.Conn{"process": translate.NewConn(halfDoor{}), "partial answer": client.HTTP(partial.URL)} {
		runs, err := collect(syncJob.FindRuns(holdfast.NewClient(conn).With(bounded(t)), holdfast.RunFilter{}))
		if len(runs) > 0 || !errors.Is(err, holdfast.ErrUnavailable) {
			t.Errorf("%s: got %v, %v, want only ErrUnavailable", name, runs, err)
		}
	}
}

func TestOperationRefusesAFilterThatCouldSelectMore(t *testing.T) {
	t.Parallel()
	n := serve(t, newWitness().app(), server.Config{})
	for name, conn := range map[string]client.Conn{"process": n.Client().Conn(), "http": client.HTTP("http://" + n.Addr())} {
		for _, r := range []client.Request{
			{}, {Kind: "sync", Body: []byte(`{"tag":"connector"}`)}, {Kind: "sync", Body: []byte(`{"attribute":"connector"}`)},
			{Kind: "sync", Body: []byte(`[`)}, {Kind: "sync", After: "!"},
		} {
			r.Operation = client.FindRuns
			_, err := conn.Invoke(bounded(t), r)
			if refused, ok := errors.AsType[*client.Error](err); !ok || refused.Code != msg.CodeInvalidArgument {
				t.Errorf("%s: %q with %s after %q: got %v, want invalid_argument", name, r.Kind, r.Body, r.After, err)
			}
		}
	}
}

func TestOnlyOperatorsOfTheWorkflowMayUseTheMethods(t *testing.T) {
	t.Parallel()
	site := accesstest.NewSite(t)
	n := serve(t, newWitness().app(), server.Config{Access: server.Access(site.Config)})
	id := newScript(n.Client().With(bounded(t)), "own").put("", holdfast.WaitOverlap)

	for _, caller := range []struct {
		token   string
		allowed bool
	}{
		{site.Token("keeper", access.Operate, "sync"), true},
		{site.Token("stranger", access.Operate, "nap"), false},
		{site.Token("pauser", access.Operate, "sync/pause"), false},
		{site.Token("caller", access.Call), false},
		{site.Token("worker", access.Worker), false},
	} {
		c := holdfast.Dial(n.Addr(), client.WithTLS(site.ClientTLS()), client.WithToken(caller.token)).With(bounded(t))
		for method, err := range useEachMethod(c, id) {
			if (caller.allowed && err != nil) || (!caller.allowed && !errors.Is(err, holdfast.ErrDenied)) {
				t.Errorf("method %d: got %v, want allowed=%v", method, err, caller.allowed)
			}
		}
	}
}
