package raft

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg/rollout"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/raft"
)

// format is the reader of the leader's copy. An entry of the log raises all copies. Each frame also has it, in the
// kind of its entry or in its piece, so a replica that has missed the entry raises its copy before it adds the frame.
type format struct {
	host.Format
	host *Host
}

// Raise implements host.Format.
func (f format) Raise(ctx context.Context, reader int) error {
	h := f.host
	if reader <= f.Reader() {
		return nil
	}
	if err := h.CheckRaise(ctx, reader); err != nil {
		return err
	}
	// A manifest may come before the next frame. By then, no later leader may be an older one.
	return h.call(ctx, func(m *machine, done func(error)) { m.propose(h.view, encodeRaise(reader), done) })
}

// CheckRaise returns host.ErrOlderNode if a raise to a format would be refused now. A member that is
// down may be an older one, so its last answer counts. New data gets its format without
// those that have never answered: the first leader is elected before all replicas run.
func (h *Host) CheckRaise(ctx context.Context, reader int) error {
	if err := context.Cause(h.context); err != nil || reader <= host.ReaderOf(h.data) {
		return err
	}

	isNew := h.replica.copy.state().Last == 0
	members, answers := h.replica.askAll(ctx)
	var judged []rollout.Member
	for i, m := range members {
		member := rollout.Member{Name: fmt.Sprintf("replica %d at %s", m.ID, withoutKey(m.Address)), Knows: answers[i].Knows}
		if answers[i].silent {
			member.Silence = answers[i].Problem
		}
		if !isNew || member.Knows > 0 {
			judged = append(judged, member)
		}
	}

	if err := rollout.Check(judged, reader); err != nil {
		return fmt.Errorf("%w: %w", host.ErrOlderNode, err)
	}
	return nil
}

// releaseOf returns the release of a member by its answer. For a silent member, its last answer counts.
func (r *Replica) releaseOf(id replica.ID, answer report) string {
	if answer.silent {
		return rollout.Release("", r.roster.last(id))
	}
	return rollout.Release(answer.Release, max(answer.Knows, 1))
}

// AskFormats asks the members until each has said that it knows a format, or the data has it, or ctx
// ends. This replica can then raise the format as a leader, also while one of them is down.
func (r *Replica) AskFormats(ctx context.Context, reader int) {
	for {
		if data, _ := r.copy.current(); host.ReaderOf(data) >= reader {
			return
		}

		_, answers := r.askAll(ctx)
		allKnow := len(answers) > 0 && !slices.ContainsFunc(answers, func(a report) bool { return a.Knows < reader })
		if allKnow || !retry.Sleep(ctx, r.config.Heartbeat) {
			return
		}
	}
}

// askAll returns the members and their answers. A silent one knows the format that it has named last.
func (r *Replica) askAll(ctx context.Context) ([]raft.Progress, []report) {
	return r.askExcept(ctx, question{}, func(replica.ID) bool { return false })
}

// askExcept is askAll, but takes some members for silent without asking them.
func (r *Replica) askExcept(ctx context.Context, q question, skips func(replica.ID) bool) ([]raft.Progress, []report) {
	var members []raft.Progress
	if known := r.members.Load(); known != nil {
		members = *known
	}
	answers := make([]report, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() {
			answers[i].silent = true
			if !skips(m.ID) {
				answers[i] = r.ask(ctx, m.ID, q)
				if err := r.roster.note(m.ID, answers[i]); err != nil {
					r.config.Logger.Warn("cannot store the format of a replica: after a restart, it has to answer again", "replica", uint32(m.ID), "error", err)
				}
			}
			answers[i].Knows = r.roster.last(m.ID)
		})
	}
	asking.Wait()
	return members, answers
}
