//go:build integration

package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/share"
)

// Goal: a log group serves only after format conversion, and a turn gets only the rules that the format allows. Method: a host has
// a member that knows a chosen format, and each turn notes its rules.

// mixed is a host with another member.
type mixed struct {
	host.Host
	knows *atomic.Int32 // the newest format of that member
}

func (m mixed) Files() host.Files { return host.FilesOf(m.Host) }

func (m mixed) Capabilities() host.Capabilities {
	c := m.Host.Capabilities()
	c.Format = m
	return c
}

func (m mixed) Reader() int { return host.ReaderOf(m.Host) }

func (m mixed) Raise(ctx context.Context, reader int) error {
	if reader > max(int(m.knows.Load()), m.Reader()) {
		return fmt.Errorf("%w: upgrade node 7", host.ErrOlderNode)
	}
	return host.Raise(ctx, m.Host, reader)
}

func newMixedRig(t *testing.T, format int32) (r *rig, knows *atomic.Int32) {
	r, knows = newRig(t), new(atomic.Int32)
	knows.Store(format)
	r.wrap = func(h host.Host) host.Host { return mixed{h, knows} }
	return r, knows
}

// wantRules checks the format of the data, and the rules of a new turn.
func (r *rig) wantRules(format int, rules msg.Rules) {
	r.t.Helper()
	var got atomic.Uint32
	r.script.hook("do", func(_ context.Context, t *msg.Turn) { got.Store(uint32(t.Rules)) })
	r.must(r.do("a", order{Write: "word"}))
	if host.ReaderOf(r.host) != format || msg.Rules(got.Load()) != rules {
		r.t.Errorf("got format %d and rules %d, want %d and %d", host.ReaderOf(r.host), got.Load(), format, rules)
	}
}

func TestGapSurvivesACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		clock := share.NewClock(nil)
		r.config.Clock = clock
		r.start()
		r.must(r.do("a", order{Write: "before"}))
		clock.Raise(clock.Time().Add(30 * 24 * time.Hour))
		r.must(r.do("a", order{Write: "after"}))
		r.crash()

		r.config.Clock = nil
		r.start()
		defer r.stop()

		var gaps atomic.Int32
		r.script.hook("do", func(_ context.Context, t *msg.Turn) { gaps.Store(int32(len(t.Gaps))) })
		r.must(r.do("a", order{Write: "restarted"}))
		if got := gaps.Load(); got != 1 {
			t.Errorf("got %d gaps after a crash, want that of the jump", got)
		}
	})
}

func TestKeepFormatDoesNotPreventAConversion(t *testing.T) {
	r := newRig(t)
	r.config.KeepFormat = true
	r.start()
	r.wantRules(msg.FormatServedMin, msg.RulesServedMin)
	r.stop()

	if got := strings.Count(r.log.String(), "--keep-format has no effect"); got != 1 {
		t.Errorf("got %d warnings, want one: %s", got, r.log)
	}
}

func TestGroupThatCannotBeConvertedIsNotServed(t *testing.T) {
	r, knows := newMixedRig(t, msg.FormatServedMin-1)
	if err := r.tryStart(); !errors.Is(err, host.ErrOlderNode) {
		t.Fatalf("beside an older member: got %v, want %v", err, host.ErrOlderNode)
	}

	knows.Store(msg.FormatNewest)
	r.start()
	r.wantRules(msg.FormatNewest, msg.RulesDefaults)
	r.stop()

	r.wrap = func(h host.Host) host.Host { return struct{ host.Host }{h} }
	if err := r.tryStart(); !errors.Is(err, host.ErrIncompatible) || !strings.Contains(err.Error(), "Files") {
		t.Errorf("without files: got %v, want a refusal that names the method", err)
	}
}

// unraisable is a host without Capabilities.Format.
type unraisable struct {
	host.Host
	durable bool
}

func (u unraisable) Files() host.Files { return host.FilesOf(u.Host) }

func (u unraisable) Capabilities() host.Capabilities {
	c := u.Host.Capabilities()
	c.Format, c.Durable = nil, u.durable
	return c
}

func TestDurableHostHasToRecordItsFormat(t *testing.T) {
	r := newRig(t)
	r.wrap = func(h host.Host) host.Host { return unraisable{h, true} }
	if err := r.tryStart(); !errors.Is(err, host.ErrIncompatible) || !strings.Contains(err.Error(), "Capabilities.Format") {
		t.Errorf("got %v, want ErrIncompatible with the remedy", err)
	}
}
