package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

var _ host.Purger = log{}

// Purge implements host.Purger. The followers learn of it with the contents of the leader's copy. A follower
// trims only up to its own manifest, so one without the frames has no older files either.
func (l log) Purge(ctx context.Context, before msg.FrameNumber) error {
	r := l.host.replica
	if err := context.Cause(l.host.context); err != nil {
		return fmt.Errorf("purge: %w", err)
	}

	r.copy.purgeBefore.Store(uint64(before))
	if err := r.purge(ctx, before); err != nil {
		return err
	}

	var waits error
	var obstacles []string
	members, answers := r.askAll(ctx)
	for i, m := range members {
		name := fmt.Sprintf("replica %d at %s", m.ID, withoutKey(m.Address))
		switch a := answers[i]; {
		case a.Purged >= before:
		case a.silent:
			obstacles = append(obstacles, fmt.Sprintf("%s keeps its old files (%s): start or remove it", name, a.Problem))
		default:
			waits = fmt.Errorf("%w: %s: %s", host.ErrPurging, name, cmp.Or(a.Problem, "not finished yet"))
		}
	}

	// An obstacle needs an operator. It is reported only when all other replicas have finished.
	if waits == nil && len(obstacles) > 0 {
		return errors.New(strings.Join(obstacles, "; "))
	}
	return waits
}

// purge is host.Purger for the files of this replica: its copy, and then its part of the replicated log. The
// caller has taken the copy.
func (r *Replica) purge(ctx context.Context, before msg.FrameNumber) error {
	if r.purged.Load() >= uint64(before) {
		return nil
	}
	data, _ := r.copy.current()
	if err := host.Purge(ctx, data.Log(), before); err != nil {
		return err
	}
	err := r.do(ctx, func(m *machine) error {
		if m.state.Last < before { // the copy has fetched the frames
			return host.ErrPurging
		}
		m.log.Compact()
		return nil
	})
	if err == nil {
		err = r.node.Purge(ctx)
	}
	if err == nil {
		r.purged.Store(uint64(before))
	}
	return err
}

// purge continues the purge that the leader has asked for, if there is one.
func (f *follower) purge() error {
	r := f.replica
	if r.purged.Load() >= uint64(f.purgeBefore) || r.unfinished.copy != nil {
		return nil
	}
	data, _ := r.copy.current()
	clear(data.Marks()) // of a crash as the leader
	if err := r.purge(f.context, f.purgeBefore); !errors.Is(err, host.ErrPurging) {
		return err
	}
	return nil
}
