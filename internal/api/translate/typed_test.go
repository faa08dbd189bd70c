package translate_test

// Goal: CallHandler sends the same requests and returns the same results as Invoke. Method: typed
// calls take both ways to a Door with scripted errors.

import (
	"bytes"
	"context"
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/program"
)

// keepingDoor changes each request, and keeps those that fail.
type keepingDoor struct {
	failures []*msg.Error
	output   []byte
	got      []msg.Request
	kept     []*msg.Request
}

func (*keepingDoor) Describe() program.Description {
	return program.Description{Kinds: []msg.Kind{{Name: "box", Handlers: []msg.Handler{{Name: "get", Mode: msg.ModeRead}}}}}
}

func (d *keepingDoor) Do(_ context.Context, r *msg.Request) msg.Reply {
	d.got = append(d.got, *r)
	*r = msg.Request{Limit: len(d.got)}
	if len(d.kept) == len(d.failures) {
		return msg.Reply{Payload: msg.Payload{Body: d.output}, Found: true}
	}
	d.kept = append(d.kept, r)
	return msg.Reply{Err: d.failures[len(d.kept)-1]}
}

// scribbler overwrites the text that it decodes.
type scribbler struct{}

func (*scribbler) UnmarshalJSON(text []byte) error {
	copy(text, bytes.Repeat([]byte("1"), len(text)))
	return nil
}

func TestTypedCallsAgreeWithInvoke(t *testing.T) {
	box := holdfast.NewEntity[struct{}]("box")
	put, get := holdfast.NewUpdate[string, int](box, "put"), holdfast.NewRead[holdfast.Void, int](box, "get")
	raw, misdeclared := holdfast.NewUpdate[json.RawMessage, scribbler](box, "raw"), holdfast.NewRead[int, int](box, "add")
	deep := json.RawMessage(strings.Repeat("[", 1001) + strings.Repeat("]", 1001))
	busy, final := msg.Errorf(msg.CodeUnavailable, "busy"), msg.NotFound("gone")
	for name, call := range map[string]func(*holdfast.ClientContext) (any, error){
		"update":      func(c *holdfast.ClientContext) (any, error) { return put.Call(c, "ä", "<ö>") },
		"invalid key": func(c *holdfast.ClientContext) (any, error) { return put.Call(c, "a\x80", "") },
		"read":        func(c *holdfast.ClientContext) (any, error) { return get.Call(c, "a", holdfast.None) },
		"peek":        func(c *holdfast.ClientContext) (any, error) { return get.Peek(c, "a", holdfast.None) },
		"misdeclared": func(c *holdfast.ClientContext) (any, error) { return misdeclared.Call(c, "a", 1) },
		"raw":         func(c *holdfast.ClientContext) (any, error) { return raw.Call(c, "a", json.RawMessage("[]")) },
		"too deep":    func(c *holdfast.ClientContext) (any, error) { return raw.Call(c, "a", deep) },
	} {
		for _, failures := range [][]*msg.Error{nil, {final}, {busy, busy}, {busy, final}, {ingress.ErrLeft}, {busy, ingress.ErrStopped}} {
			run := func(wrap func(client.Conn) client.Conn) (results []any) {
				door := &keepingDoor{failures: failures, output: []byte("7")}
				conn := translate.NewConnWith(translate.ConnConfig{
					Door: door, Sessions: client.NewSessionsFrom(rand.NewChaCha8([32]byte{})), Now: func() time.Time { return time.Unix(1, 0) },
					Sleep: func(context.Context, time.Duration) bool { return true },
				})
				for range 3 {
					out, err := call(holdfast.NewClient(wrap(conn)).With(client.WithTraceparent(t.Context(), "trace")))
					results = append(results, out, err)
				}
				return append(results, *door)
			}
			got := run(func(c client.Conn) client.Conn { return c })
			if want := run(func(c client.Conn) client.Conn { return struct{ client.Conn }{c} }); !reflect.DeepEqual(got, want) {
				t.Errorf("%s after %v:\ngot  %v\nwant %v", name, failures, got, want)
			}
		}
	}
}
