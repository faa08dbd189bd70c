package translate

// Goal: the server keeps no memory of a caller. Method: a Door keeps all requests, and the caller then overwrites its strings.

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/testkit/reusetest"
)

func TestDetachCopiesEveryFieldOfARequest(t *testing.T) {
	var reused, stable reusetest.Memory
	var original, want client.Request
	reused.Fill(&original)
	stable.Fill(&want)

	got := original
	new(conn).detach(&got)
	reused.Overwrite()
	clear(original.Header)
	clear(original.Refs)

	if !reflect.DeepEqual(got, want) {
		t.Errorf("detach must copy each field:\ngot  %+v\nwant %+v", got, want)
	}
}

// recordingDoor keeps each request, and refuses it.
type recordingDoor struct{ requests []msg.Request }

func (*recordingDoor) Describe() program.Description {
	return program.Description{
		Kinds: []msg.Kind{
			{Name: "order", Form: msg.FormWorkflow, Handlers: []msg.Handler{{Name: msg.HandlerRun, Mode: msg.ModeWorkflow}}},
			{Name: feed.Ref("order", "ada").Kind},
			{Name: program.ScheduleKind, Form: msg.FormEntity},
		},
		Refuse: func(*msg.Request) *msg.Error { return nil },
	}
}

func (d *recordingDoor) Do(_ context.Context, r *msg.Request) msg.Reply {
	d.requests = append(d.requests, *r)
	return msg.Reply{Err: msg.Invalid("refused")}
}

// requireCopies checks that a call reaches the Door, and that its requests survive the reuse of the caller's memory.
func requireCopies(t *testing.T, call func(context.Context, client.Conn, *reusetest.Memory) error) {
	t.Helper()
	var door recordingDoor
	var memory reusetest.Memory
	ctx := client.WithTraceparent(t.Context(), memory.String("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"))
	if err := call(ctx, NewConn(&door), &memory); len(door.requests) == 0 {
		t.Fatalf("no request has reached the Door: %v", err)
	}

	before, err := json.Marshal(door.requests)
	if err != nil {
		t.Fatal(err)
	}
	memory.Overwrite()
	if after, _ := json.Marshal(door.requests); string(after) != string(before) {
		t.Errorf("the requests have changed:\ngot  %s\nwant %s", after, before)
	}
}

// declaredOperations reads the operations from the source of package client, so that a new one is tested too.
func declaredOperations(t *testing.T) (names []string) {
	files, _ := filepath.Glob("../../../client/*.go") // the pattern is valid
	constant := regexp.MustCompile(`\w +Operation = "(\w*)"`)
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range constant.FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
	}
	if len(names) < 55 {
		t.Fatalf("found only the operations %q", names)
	}
	return names
}

func TestNoOperationKeepsMemoryOfItsCaller(t *testing.T) {
	for _, name := range declaredOperations(t) {
		if name == string(client.SQL) { // it needs HTTP
			continue
		}
		t.Run(name, func(t *testing.T) {
			requireCopies(t, func(ctx context.Context, c client.Conn, m *reusetest.Memory) error {
				_, err := c.Invoke(ctx, validRequest(name, m))
				return err
			})
		})
	}
}

func validRequest(operation string, m *reusetest.Memory) client.Request {
	r := client.Request{
		Operation: client.Operation(m.String(operation)), Kind: m.String("order"), Key: m.String("ada"), Handler: m.String("pay"),
		Body: m.Bytes("{}"), IdempotencyKey: m.String("once"), Reason: m.String("asked"),
		Header: map[string]string{m.String("tenant"): m.String("acme")},
		Refs:   []client.Ref{{Kind: m.String("account"), Key: m.String("bob")}},
	}
	switch r.Operation {
	case client.Submit:
		r.ContentType = m.String("text/plain")
	case client.List:
		r.After = m.String("abe")
	case client.Result:
		r.InvocationID = m.String(msg.InvocationID{1}.String())
	case client.Resolve, client.Reject:
		r.Promise = m.String(msg.PromiseID{Target: msg.Ref{Kind: "order", Key: "ada"}, Run: 1, Step: 1}.String())
	case client.Publish:
		r.Header = nil
	case client.SetQueueLimits:
		r.Body = m.Bytes(`{"concurrency":1}`)
	case client.SetTopic:
		r.Body = m.Bytes(`{"max_age":"1h"}`)
	case client.PutSchedule:
		r.Body = m.Bytes(`{"every":"1h"}`)
	case client.Backfill:
		r.Body = m.Bytes(`{"from":"2020-01-01T00:00:00Z","until":"2020-01-02T00:00:00Z"}`)
	}
	return r
}

// A typed call without options does not pass Invoke.
func TestTypedCallsKeepNoMemoryOfTheirCaller(t *testing.T) {
	box := holdfast.NewEntity[string]("box")
	put := holdfast.NewUpdate[string, int](box, "put")
	find := holdfast.NewRead[json.RawMessage, int](box, "find")

	requireCopies(t, func(ctx context.Context, c client.Conn, m *reusetest.Memory) error {
		_, err := put.Call(holdfast.NewClient(c).With(ctx), m.String("ada"), m.String("book"))
		return err
	})
	requireCopies(t, func(ctx context.Context, c client.Conn, m *reusetest.Memory) error {
		_, err := find.Peek(holdfast.NewClient(c).With(ctx), m.String("ada"), m.Bytes("[1]"))
		return err
	})
}
