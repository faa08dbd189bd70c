package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func TestCommandsFindAndMendAcrossPartitions(t *testing.T) {
	type meter struct{ Level int }
	set := holdfast.NewUpdate[int, holdfast.Void](holdfast.NewEntity[meter]("meter"), "set")
	s, stop := serve(t, t.TempDir(), holdfast.NewApp("meters", holdfast.Expected(holdfast.ErrNotFound),
		holdfast.NewWorkflow[int, int]("find").Handle(func(*holdfast.WorkflowContext, int) (int, error) { return 0, holdfast.ErrNotFound }),
		set.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[meter], n int) error { ctx.State.Level = n; return nil })),
		holdfast.NewWorkflow[int, int]("check").Handle(func(_ *holdfast.WorkflowContext, n int) (int, error) {
			return 0, holdfast.NewError("low", holdfast.Conflict).Withf("level %d", n)
		})))
	defer stop()
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"call meter gas set 4", 0, ""},
		{"send meter water set 5 --delay 1h", 0, ""},
		{"workflow start check c1 3 --wait", 1, "level 3"},
		{"overview", 0, "failed 1 check"},
		{"overview", 0, "µs each"},
		{"kinds", 0, "meter entity 1 11 set"},
		{"workflows --is failed --since 1h", 0, "check c1 failed"},
		{"workflows --is active", 0, "no run matches"},
		{"workflows --json", 0, `"total":1`},
		{"timers", 0, "message meter water"},
		{"list meter --prefix g --details", 0, "11 0 Level=4"},
		{"list meter --prefix x", 0, "no key matches"},
		{"dead-letters --cause 1", 1, "want a cause"},
		{"workflow restart order 7 --from 0", 2, "steps are numbered from 1"},
		{"bulk workflows restart", 2, "no filter"},
		{"bulk workflows restart --name=", 1, "has no value"},
		{"bulk workflows pause --is failed", 1, "1 matched, 0 done, 1 failed check/c1"},
		{"bulk workflows restart --is failed", 0, "1 matched, 1 done, 0 failed"},
		{"workflow start find f1 3 --wait", 1, "not_found"},
		{"overview", 0, "not_found 1 find"},
		{"workflows --attribute carrier=acme", 1, "unknown attribute"},
		{"bulk workflows restart --attribute carrier=acme", 1, "unknown attribute"},
		{"sql x --text a", 2, "want NAME=VALUE"},
		{"sql x --number a=07", 2, "has no number"},
		{"sql x --text a= --number a=1", 2, "two values"},
		{"sql --tables", 1, "server.Main(app, query.SQL())"},
	} {
		got := runAt(t, s.Addr(), "", strings.Fields(c.line)...)
		if got.code != c.code || !strings.Contains(strings.Join(strings.Fields(got.stdout+got.stderr), " "), c.want) {
			t.Errorf("%s: got %+v, want code %d and %q", c.line, got, c.code, c.want)
		}
	}
}

func TestSQLPrintsRowsAndSaysIfTheyAreCut(t *testing.T) {
	s := httptest.NewServer(httpapi.New(httpapi.Config{Door: always(msg.Reply{Payload: msg.Payload{Body: []byte("{}")}}), SQL: func(_ context.Context, _ []survey.Table, text string, parameters map[string]json.RawMessage) (*answer.Rows, *msg.Error) {
		text += string(parameters["a"]) + string(parameters["1"])
		row := []json.RawMessage{answer.AppendString(nil, text), []byte("1.5"), []byte("null")}
		return &answer.Rows{Columns: []string{"a", "b", "c"}, Rows: [][]json.RawMessage{row}, Truncated: true}, nil
	}}))
	defer s.Close()
	got := runAt(t, s.URL, "SELECT\n1", "sql", "-")
	if want := "a         b    c\nSELECT 1  1.5  NULL\n"; got.stdout != want || !strings.Contains(got.stderr, "only the first 1 rows") {
		t.Errorf("got %+v, want %q and a warning", got, want)
	}
	if got := runAt(t, s.URL, "", "sql", "x", "--text", "a=0,7='", "--number", "1=9007199254740993"); !strings.Contains(got.stdout, `x"0,7='"9007199254740993 `) {
		t.Errorf("got %+v, want the parameters unchanged", got)
	}
	if got := runAt(t, s.URL, "", "sql", "--tables"); !strings.Contains(got.stdout, "kind, key, version, bytes") {
		t.Errorf("got %+v, want the columns of entities", got)
	}
}

func TestOverviewNamesUnavailableLogGroupsFirstAndFails(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Holdfast-Partial") == "true" {
			_, _ = w.Write([]byte(`{"unavailable":[{"group":3,"state":"vacant"}],"entities":7}`))
		}
	}))
	defer server.Close()
	got := runAt(t, server.URL, "", "overview")
	if text := strings.Join(strings.Fields(got.stdout), " "); got.code != 1 || !strings.HasPrefix(text, "left out log group 3, vacant app") || !strings.Contains(text, "entities 7") {
		t.Errorf("got %+v, want log group 3, the entities of the others, and code 1", got)
	}
}

func TestOverviewNamesAPartThatDidNotAnswerAndFails(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"unanswered":[{"part":"queue mail","problem":"unavailable: away"}]}`))
	}))
	defer server.Close()
	if got := runAt(t, server.URL, "", "overview"); got.code != 1 || !strings.Contains(got.stdout, "queue mail, unavailable: away") {
		t.Errorf("got %+v, want the part and code 1", got)
	}
}

func TestOverviewNamesTheHoldersThatKeepWorkWaiting(t *testing.T) {
	o := answer.Overview{
		Queues:        []answer.Queue{{Name: "mail", Waiting: 1, Cause: answer.Cause{{Text: "waits for a permit of mail, held by", Target: &answer.Target{Kind: "w", Key: "h"}}, {Text: "is paused", Stuck: true}}}},
		OldestWaiting: &answer.OldestInput{Cause: answer.Cause{{Text: "waits for the lock of door/front, held by", Target: &answer.Target{Kind: "g", Key: "l"}}}},
		StalledPools:  []answer.Pool{{Name: "printers", Waiting: 2, Stalled: []string{"print"}, Holders: []answer.SlotHolder{{Kind: "job", Key: "outer", Step: 3}}}},
	}
	var got strings.Builder
	printWaits(&got, &o)
	for _, want := range []string{"queue mail has a stuck holder: a ticket waits for a permit of mail, held by w/h, which is paused",
		"the oldest input waits for the lock of door/front, held by g/l",
		"pool printers has ended no attempt of print for a minute, and 2 wait: its oldest holder is step 3 of job/outer"} {
		if !strings.Contains(got.String(), want) {
			t.Errorf("got %s, want %q", &got, want)
		}
	}
}
