//go:build integration

package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// Goal: a turn that cannot read its fields leaves no trace, and runs again. Method: a restart makes a topic and a
// Map partial, and the snapshots of the store then fail or hang for a minute.

// ailing is a store whose snapshots, which only turns read, call a function first.
type ailing struct {
	rows.Store
	before func() error
}

func (a ailing) Snapshot() rows.Reader {
	return ailingSnapshot{a.Store.Snapshot(), a.before}
}

type ailingSnapshot struct {
	rows.Reader
	before func() error
}

func (a ailingSnapshot) Get(key string) ([]byte, bool, error) {
	if err := a.before(); err != nil {
		return nil, false, err
	}
	return a.Reader.Get(key)
}

type shelf struct {
	Books holdfast.Map[string, string]
	Seen  int
}

var largeText = strings.Repeat("x", 70<<10)

func shelfProgram() program.Program {
	shelves := holdfast.NewEntity[shelf]("shelf")
	update := func(name string, do func(*shelf)) holdfast.Part {
		return holdfast.NewUpdate[string, int](shelves, name).Handle(func(ctx *holdfast.UpdateContext[shelf], _ string) (int, error) {
			do(&ctx.State)
			return ctx.State.Seen, nil
		})
	}
	look := func(s *shelf) {
		if _, found := s.Books.Get("a"); found {
			s.Seen++
		}
	}
	p := holdfast.NewApp("library",
		update("fill", func(s *shelf) { s.Books.Put("a", largeText); s.Books.Put("b", "") }),
		update("look", look),
		update("swallow", func(s *shelf) {
			var wait sync.WaitGroup
			wait.Go(func() {
				defer func() { _ = recover() }()
				look(s)
			})
			wait.Wait()
		}),
		update("replace", func(s *shelf) { s.Books.Put("b", "new"); s.Seen++ }),
		update("event", func(s *shelf) { s.Seen++ }),
		update("count", func(*shelf) {})).Program()
	return program.Join(p, topic.New(topic.Config{Kinds: p.Describe().Kinds}))
}

func toShelf(op msg.Operation, key, handler string) *msg.Request {
	return &msg.Request{Operation: op, Target: msg.Ref{Kind: "shelf", Key: key}, Handler: handler, Payload: msg.Payload{Body: []byte(`""`)}}
}

func toTopic(op msg.Operation, handler string, input codec.Noun) *msg.Request {
	return &msg.Request{Operation: op, Target: topic.Ref("news"), Hidden: true, Handler: handler, Payload: msg.Payload{Body: codec.Append(nil, input)}}
}

func TestTurnsThatCannotReadTheirFieldsRunAgain(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		t.Run(fmt.Sprint("hangs=", hangs), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { checkAilingStore(t, hangs) })
		})
	}
}

func checkAilingStore(t *testing.T, hangs bool) {
	t.Helper()
	var broken atomic.Bool
	r, mended, handlers := newRig(t), make(chan struct{}), []string{"look", "swallow", "replace"}
	before := func() error {
		if hangs {
			<-mended
		} else if broken.Load() {
			return errors.New("no disk")
		}
		return nil
	}
	r.config.AbandonAfter = time.Second
	r.config.Rows = node.Rows{Budget: node.NewBudget(1<<30, false), Open: func(f host.Files, m host.Manifest, e msg.Epoch) (rows.Store, error) {
		s, err := openLocked(f, m, e)
		return ailing{s, before}, err
	}}
	start := func() {
		if err := r.startAs(shelfProgram()); err != nil {
			t.Fatal(err)
		}
	}
	start()
	for _, key := range handlers {
		r.must(r.request(toShelf(msg.OperationCall, key, "fill")))
	}
	r.must(r.request(toTopic(msg.OperationCall, topic.HandlerPublish, &topic.Event{Body: []byte(`"` + largeText + `"`)})))
	r.stop()

	start()
	defer r.stop()
	broken.Store(true)
	for _, q := range []*msg.Request{toShelf(msg.OperationCall, "look", "look"), toTopic(msg.OperationCall, topic.HandlerRead, &topic.Place{})} {
		if err := r.request(q).Err; err == nil || err.Code != msg.CodeUnavailable || !strings.Contains(err.Message, "cannot be read") {
			t.Errorf("%s: got %v, want that the state cannot be read", q.Handler, err)
		}
	}
	for _, key := range handlers {
		r.must(r.request(toShelf(msg.OperationSubmit, key, key)))
	}
	r.must(r.request(toTopic(msg.OperationSubmit, topic.HandlerSubscribe, &topic.Subscriber{Name: "all",
		Subscription: topic.Subscription{Oldest: true, Target: msg.Ref{Kind: "shelf", Key: "event"}, Handler: "event"}})))
	time.Sleep(time.Minute)
	broken.Store(false)
	close(mended)
	time.Sleep(time.Minute)
	for _, key := range append(handlers, "event") {
		if reply := r.request(toShelf(msg.OperationCall, key, "count")); string(reply.Payload.Body) != "1" {
			t.Errorf("%s: got %s, %v, want one effect", key, reply.Payload.Body, reply.Err)
		}
	}
	if s := r.Stats(context.Background()).Partitions; s.Parked > 0 || s.Panics > 0 || strings.Contains(r.log.String(), "panicked") {
		t.Errorf("got %d parked instances and %d panics, want none:\n%s", s.Parked, s.Panics, r.log)
	}
}
