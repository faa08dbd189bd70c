//go:build integration

package node_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/members"
)

// Goal: nothing new is appended before the host has its format, and a refusal loses nothing. Method:
// the word "novel" needs format 2, and the host looks for it in each frame.

// novel is a script that sets the readers.
type novel struct {
	*script
	declares uint8
	prompt   bool
}

func (n novel) Describe() program.Description {
	d := n.script.Describe()
	d.Reader, d.Kinds[0].Prompt = n.declares, n.prompt
	return d
}

func (n novel) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	o := n.script.Turn(ctx, t)
	if strings.Contains(string(t.Message.Payload.Body), `"write":"novel"`) {
		o.Reader = 2
	}
	o.Novel = strings.Contains(string(t.Message.Payload.Body), `"write":"revised"`)
	return o
}

// guarded is a host whose raises can be refused.
type guarded struct {
	host.Host
	t     testing.TB
	older *atomic.Bool
}

func (g guarded) Capabilities() host.Capabilities {
	c := g.Host.Capabilities()
	c.Format = g
	return c
}

func (g guarded) Reader() int { return host.ReaderOf(g.Host) }

func (g guarded) Raise(ctx context.Context, reader int) error {
	if time.Sleep(time.Millisecond); g.older.Load() {
		return fmt.Errorf("%w: upgrade node 7", host.ErrOlderNode)
	}
	return host.Raise(ctx, g.Host, reader)
}

func (g guarded) Log() host.Log { return guardedLog{g.Host.Log(), g} }

type guardedLog struct {
	host.Log
	host guarded
}

func (l guardedLog) Append(f *host.Frame) error {
	if strings.Contains(string(f.Payload), `["novel"]`) && l.host.Reader() < 2 {
		l.host.t.Errorf("frame %d has a new state before the raise", f.Number)
	}
	return l.Log.Append(f)
}

func guardedRig(t *testing.T) (r *rig, older *atomic.Bool) {
	r, older = newRig(t), new(atomic.Bool)
	r.wrap = func(h host.Host) host.Host { return guarded{h, t, older} }
	return r, older
}

func TestOutcomeWaitsForItsFormatAndARefusalLosesNothing(t *testing.T) {
	for _, prompt := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r, older := guardedRig(t)
			if err := r.startAs(novel{script: r.script, prompt: prompt}); err != nil {
				t.Fatal(err)
			}
			defer r.stop()
			r.wantCode(r.do("a", order{Write: "novel", Panic: true}), msg.CodePanic)
			if r.must(r.do("a", order{Write: "plain"})); host.ReaderOf(r.host) != 1 {
				t.Fatal("the format was raised although nothing new was stored")
			}
			older.Store(true)
			for range 10 { // more than would park the entity
				reply := r.do("a", order{Write: "novel"})
				if r.wantCode(reply, msg.CodeUnavailable); !strings.Contains(reply.Err.Message, "needs data format 2: not all nodes are upgraded: upgrade node 7") {
					t.Fatalf("got %v, want the refusal", reply.Err)
				}
			}
			r.must(r.do("a", order{Send: map[string]string{"b": "novel"}}))
			time.Sleep(time.Minute)
			r.logged("a turn cannot be stored yet", "upgrade node 7")
			older.Store(false)
			time.Sleep(5 * time.Second)
			if a, b := r.look("a"), r.look("b"); !slices.Equal(a, []string{"plain"}) || !slices.Equal(b, []string{"novel"}) || host.ReaderOf(r.host) != 2 {
				t.Errorf("got %q, %q and reader %d; want only the message stored, and reader 2", a, b, host.ReaderOf(r.host))
			}
		})
	}
}

func TestNovelOutcomeIsStoredOnlyWhileAllNodesAreUpgraded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, older := guardedRig(t)
		r.config.Members = new(members.Gate)
		r.config.Members.Swap(func(ctx context.Context, _ int) error { return host.Raise(ctx, r.host, 1) })
		if err := r.startAs(novel{script: r.script}); err != nil {
			t.Fatal(err)
		}
		defer r.stop()
		for range 2 {
			older.Store(true)
			time.Sleep(2 * time.Second)
			r.wantCode(r.do("a", order{Write: "revised"}), msg.CodeUnavailable)
			older.Store(false)
			time.Sleep(2 * time.Second)
			r.must(r.do("a", order{Write: "revised"}))
		}
		if got := r.look("a"); len(got) != 2 || host.ReaderOf(r.host) != 1 {
			t.Errorf("got %q and reader %d, want two words and reader 1", got, host.ReaderOf(r.host))
		}
	})
}

// unraisable is a host of a user that predates Capabilities.Format.
type unraisable struct {
	host.Host
	durable bool
}

func (u unraisable) Capabilities() host.Capabilities {
	c := u.Host.Capabilities()
	c.Format, c.Durable = nil, u.durable
	return c
}

func TestNodeStartsOnlyWithTheFormatOfItsProgram(t *testing.T) {
	r, older := guardedRig(t)
	joined := program.Join(emptyProgram{r.script}, novel{script: r.script, declares: 2})
	older.Store(true)
	if err := r.startAs(joined); !errors.Is(err, host.ErrOlderNode) {
		t.Fatalf("got %v, want ErrOlderNode", err)
	}
	r.wrap = func(h host.Host) host.Host { return unraisable{h, true} }
	if err := r.startAs(joined); !errors.Is(err, host.ErrIncompatible) || !strings.Contains(err.Error(), "Capabilities.Format") {
		t.Fatalf("a durable host without a format: got %v, want ErrIncompatible with the remedy", err)
	}
	for want, wrap := range []func(host.Host) host.Host{func(h host.Host) host.Host { return unraisable{h, false} }, nil} {
		r.wrap = wrap
		if err := r.startAs(joined); err != nil {
			t.Fatal(err)
		}
		if got := host.ReaderOf(r.host); got != want+1 {
			t.Errorf("got reader %d, want %d", got, want+1)
		}
		r.stop()
	}
}

type emptyProgram struct{ *script }

func (emptyProgram) Describe() program.Description { return program.Description{App: "empty"} }
