//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: an erasure names the copies that wait at other instances or in sinks, counts each record of a source once,
// and takes no empty value for a customer.

func TestErasureNamesTheInputsOfItsRunsThatWaitBehindALock(t *testing.T) {
	shelves := holdfast.NewEntity[string]("shelf")
	store := holdfast.NewUpdate[parcel, bool](shelves, "keep")
	holder, caller := holdfast.NewWorkflow[int, bool]("holder"), holdfast.NewWorkflow[payable, bool]("caller")
	owner := holdfast.NewDerivedAttribute(caller, "customer", func(in payable) string { return in.Customer })
	release := holdfast.NewSignal[bool](holder, "release")
	locked := func(int) []holdfast.Ref {
		return []holdfast.Ref{shelves.Ref("called"), shelves.Ref("sent"), shelves.Ref("of-bob")}
	}
	app := holdfast.NewApp("shelves",
		store.Handle(func(*holdfast.UpdateContext[string], parcel) (bool, error) { return true, nil }),
		holder.Handle(func(ctx *holdfast.WorkflowContext, _ int) (bool, error) {
			if _, err := store.Call(ctx, "called", parcel{Text: "locked"}); err != nil {
				return false, err
			}
			return release.Receive(ctx).Await(ctx)
		}).Locks(locked),
		caller.Handle(func(ctx *holdfast.WorkflowContext, in payable) (bool, error) {
			if in.Customer == "bob" {
				return store.Call(ctx, "of-bob", parcel{Text: "bob"})
			}
			if _, err := store.Call(ctx, "free", parcel{}); err != nil {
				return false, err
			}
			store.Send(ctx, "sent", parcel{Text: "ada"})
			return store.Call(ctx, "called", parcel{Text: "ada"})
		}))
	onEachClient(t, app, func(t *testing.T, s *runningServer, m *marking) {
		m.want(nil, errorOnly(holder.Submit(m.c, "h", 0)))
		s.answerWith("entities/shelf/called", `"called"`)
		m.want(nil, errorOnly(caller.Submit(m.c, "a", payable{"ada"})), errorOnly(caller.Submit(m.c, "b", payable{"bob"})))
		s.answerWith("waiting?for=locked", `"total":3`)
		wantErased(t, m.c, owner, "ada", holdfast.Erased{Runs: 1}, "waiting called", "waiting sent")
		s.says("POST", "/v1/erase/caller/b", "", http.StatusOK, `"left":[{"type":"waiting","kind":"shelf","key":"of-bob"`)
	})
}

func TestActionRefusesAnAttributeWithoutAValue(t *testing.T) {
	pay := holdfast.NewWorkflow[payable, bool]("pay")
	owner := holdfast.NewAttribute[string](pay, "customer")
	app := payableApp(pay, func(ctx *holdfast.WorkflowContext, in payable) { owner.Set(ctx, in.Customer) })
	onEachClient(t, app, func(t *testing.T, s *runningServer, m *marking) {
		m.want(nil, errorOnly(pay.Call(m.c, "ownerless", payable{})))
		for _, action := range []string{"erase?", "erase?dry_run=true&", "restart?", "terminate?"} {
			s.says("POST", "/v1/bulk/workflows/"+action+"until=0s&attribute=customer=", "", http.StatusBadRequest, "attribute customer")
		}
		s.says("POST", "/v1/bulk/workflows/erase?until=0s&attribute=customer=%22%22", "", http.StatusBadRequest, "names no customer")
		m.want(holdfast.ErrInvalidArgument, errorOnly(owner.Erase(m.c, "")))
		s.says("GET", "/v1/workflows?attribute=customer=", "", http.StatusOK, "ownerless")
		s.says("POST", "/v1/bulk/workflows/restart?force=true&until=0s&attribute=customer=%22%22", "", http.StatusOK, `"done":1`)
	})
}

// hastyDoor lets a source close its records before an erasure reaches it.
type hastyDoor struct {
	translate.Door
	before func()
}

func (d hastyDoor) Do(ctx context.Context, r *msg.Request) msg.Reply {
	if r.Target.Kind == msg.SourceKind && r.Handler == "erase" {
		d.before()
	}
	return d.Door.Do(ctx, r)
}

func TestErasureCountsAnOpenSignalOnceWhetherOrNotItsSourceHasClosedIt(t *testing.T) {
	config := memoryConfig(t)
	var memory brokertest.Memory
	config.App, config.Brokers = lockerApp(), []string{"main=memory://127.0.0.1:1"}
	config.Drivers = map[string]broker.Driver{"memory": func(broker.Config) (broker.Conn, error) { return &memory, nil }}
	if _, err := memory.CreateTopic(t.Context(), "in", 1, 1); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"ada", "bob", "bob"} { // one batch, which stays until all have ended
		memory.Append("in", broker.Record{Key: []byte(key), Value: []byte("{}"), Headers: []msg.Header{{Name: "content-type", Value: "application/json"}}})
	}
	s := startServer(t, config).waitReady()
	if err := s.sources().SetSource(t.Context(), "in", connect.SourceRule{From: "main/in", To: "signal/courier/note"}); err != nil {
		t.Fatal(err)
	}
	s.answerWith("waiting", `"total":3`)
	for _, c := range []struct {
		key           string
		open, records int
	}{{"ada", 2, 1}, {"bob", 0, 2}} {
		door := hastyDoor{s.gate, func() { s.answerWith("sources/in", fmt.Sprintf(`"open":%d`, c.open)) }}
		got, err := translate.EraseTarget(t.Context(), door, msg.Request{Operation: msg.OperationErase, Target: msg.Ref{Kind: "courier", Key: c.key}}, false)
		if err != nil || got.SourceRecords != c.records {
			t.Errorf("erase %s: got %+v, %v; want %d records", c.key, got, err, c.records)
		}
	}
	endAll(t, s)
}

func TestErasureNamesAViewSinkWhoseErrorOrDeadLetterIsAboutItsRow(t *testing.T) {
	config := memoryConfig(t)
	memory := brokertest.Memory{Refuse: func(r *broker.Record) error { return errors.New("bad value " + string(r.Value)) }}
	config.App, config.Brokers = benchApp(1), []string{"main=memory://127.0.0.1:1"}
	config.Drivers = map[string]broker.Driver{"memory": func(broker.Config) (broker.Conn, error) { return &memory, nil }}
	if _, err := memory.CreateTopic(t.Context(), "out", 1, 1); err != nil {
		t.Fatal(err)
	}
	s := startServer(t, config).waitReady()
	if err := s.sources().SetSink(t.Context(), "out", connect.SinkRule{From: "view/seats", To: "main/out"}); err != nil {
		t.Fatal(err)
	}
	wantLeft := func(key, want string) {
		t.Helper()
		status, text := s.ask("POST", "/v1/erase/bench/"+key, "")
		if status != http.StatusOK || strings.Contains(text, `{"type":"sink","kind":"sink","key":"out"`) != (want != "") || !strings.Contains(text, want) {
			t.Errorf("erase %s: got %d %s, want a leftover with %q", key, status, text, want)
		}
	}
	s.says("POST", "/v1/entities/bench/ada/set", "1", http.StatusOK, "")
	s.answerWith("sinks/out", "bad value")
	s.says("POST", "/v1/sinks/out/pause", "", http.StatusOK, "")
	wantLeft("ad", "")
	wantLeft("ada", "let the sink run")
	s.says("POST", "/v1/entities/bench/ada/set", "1", http.StatusOK, "")
	s.says("POST", "/v1/sinks/out/resume", "", http.StatusOK, "")
	livetest.Eventually(t, "the row is skipped", func() bool {
		s.ask("POST", "/v1/sinks/out/skip", "")
		_, letters := s.ask("GET", "/v1/dead-letters", "")
		return strings.Contains(letters, "skipped a row")
	})
	wantLeft("bob", "")
	wantLeft("ada", "the dead letter")
	endAll(t, s)
}
