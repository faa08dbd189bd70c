//go:build linux || darwin || windows

package object

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/raft"
)

// errRemovedLeader is errRemoved for a call that needs the leader.
var errRemovedLeader = fmt.Errorf("%w: %w", raft.ErrNotLeader, errRemoved)

// begin tries a step of a call now, and again at each sweep, until it is done or fails.
func (d *desk[V, C, R]) begin(c *call[struct{}], step func() (done bool, err error)) {
	task := func() bool {
		if c.isAbandoned() {
			return true
		}
		done, err := step()
		if !done && err == nil {
			return false
		}

		// The caller may switch a removed node off at once. If this node then lost its record of the
		// removal in a crash, it would wait for that node's vote.
		d.whenDurable(func() { c.end(struct{}{}, err) })
		return true
	}
	if !task() {
		d.tasks = append(d.tasks, task)
	}
}

// changeMember begins a call of Change. It reads first, so that it does not judge by old members.
func (d *desk[V, C, R]) changeMember(c *call[struct{}], m raft.Member) {
	if m.Role != raft.Voter && m.Role != raft.Learner && m.Role != raft.Removed {
		c.end(struct{}{}, fmt.Errorf("invalid Role %q: want raft.Voter, raft.Learner or raft.Removed", m.Role))
		return
	}

	d.afterRead(reader{c.isAbandoned, func(_ uint64, err error) {
		if err != nil {
			// The desk has one read at a time, so only a removal refuses it.
			c.end(struct{}{}, errRemovedLeader)
			return
		}
		d.begin(c, func() (bool, error) {
			proposed := c.isProposed()
			done, err := d.stepChange(c, m)
			if err != nil && proposed {
				err = fmt.Errorf("%w: %w", ErrMayHaveRun, err)
			}
			return done, err
		})
	}})
}

// stepChange proposes a change, perhaps again, because a proposal may be lost.
func (d *desk[V, C, R]) stepChange(c *call[struct{}], m raft.Member) (done bool, err error) {
	status := d.object.Status()
	present := raft.Member{Role: raft.Removed}
	if i := slices.IndexFunc(status.Members, func(p raft.Progress) bool { return p.ID == m.ID }); i >= 0 {
		present = status.Members[i].Member
		present.Address = cmp.Or(present.Address, d.addresses[m.ID])
	}

	switch {
	case c.isProposed() && present.Role == m.Role:
		return true, nil
	case d.object.isRemoved():
		return false, errRemovedLeader
	case status.Leader != 0 && status.Leader != d.self:
		return false, fmt.Errorf("%w: ask %v", raft.ErrNotLeader, status.Leader)
	case !status.Leading:
		return false, nil
	}

	if err := checkAddress(m, present); err != nil {
		return false, err
	}
	if !c.permit() {
		return false, errAbandoned
	}
	return present.Role == m.Role, d.object.Change(m)
}

// checkAddress refuses an address that could not be corrected later, or that the log would ignore.
func checkAddress(m, present raft.Member) error {
	switch {
	case m.Role == raft.Removed:
		return nil
	case present.Role == raft.Removed:
		if err := live.CheckAddress(m.Address); err != nil {
			return fmt.Errorf("add %v, whose key live.Key returns: %w", m.ID, err)
		}
	case m.Address != "" && present.Address == "":
		return fmt.Errorf("%v is a member, whose address cannot change: leave Address empty", m.ID)
	case m.Address != "" && m.Address != present.Address:
		return fmt.Errorf("%v has the Address %s: remove it, and add the node under a new ID", m.ID, present.Address)
	}
	return nil
}

// handOver begins a call of HandOver.
func (d *desk[V, C, R]) handOver(c *call[struct{}]) {
	log := d.object.log
	if log.Leader() != d.self {
		c.end(struct{}{}, nil)
		return
	}

	d.begin(c, func() (bool, error) {
		if leader := log.Leader(); leader != d.self {
			return leader != 0 || d.object.isRemoved(), nil
		}
		if log.IsHandingOver() || log.HandOver() {
			return false, nil
		}
		return false, errors.New("no other voter runs: start or add one first")
	})
}
