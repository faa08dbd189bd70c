package partition

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// tiedBytesMax bounds the frame of a tied committer, and so a commit of 16 to 1 MiB. More would
// take longer to send than the commits that ties save.
const tiedBytesMax = 64 << 10

// Joint hands out the frames of the committers of one node together, so that they share a commit.
// It replaces their Next. The zero value has no members. A joint and its members are not safe for
// concurrent use.
//
// A log group may get a message of another one before its record is durable, if Tie allows it. The
// joint has one set of tied committers (docs/design/clusters.md#shared-commits-and-ties). Invariants:
//
//  1. The tied committers hand out frames only together, as one Part, and only while none of them
//     is in a commit. The frame of each has all records that another one was allowed to see.
//  2. A committer that was tied is in the Part also if it has no frame: its loops may hold a message.
//  3. If a tied committer is lost, all are. A lost committer hands out no frame.
type Joint struct {
	pace
	members []*Committer // by log group
}

// membership is the state of a committer in a joint.
type membership struct {
	joint *Joint // nil: it is in none, or lost
	busy  bool   // it is in a Part that is being written
	tied  bool
}

// Part is a list of frames that must be stored all or none. At least one share has a frame.
type Part []Share

// Share is a committer in a Part.
type Share struct {
	Committer *Committer
	Frame     *host.Frame // may be nil
}

// Group returns the number of the committer's log group.
func (c *Committer) Group() uint16 { return c.group }

// Settled reports whether all records are durable, and the committer is in no Part.
func (c *Committer) Settled() bool { return c.Empty() && !c.busy }

func (c *Committer) tiedMax() int { return min(c.limit, tiedBytesMax) }

// Add adds a committer that writes no frame.
func (j *Joint) Add(c *Committer) {
	at, _ := slices.BinarySearchFunc(j.members, c, func(a, b *Committer) int { return cmp.Compare(a.group, b.group) })
	j.members = slices.Insert(j.members, at, c)
	c.joint = j
}

// Remove removes a committer. Unless all its records are durable, that is Lose.
func (j *Joint) Remove(c *Committer) (lost []*Committer) {
	if c.Empty() {
		c.tied = false
	}
	return j.Lose(c)
}

// Lose removes a committer whose records may never be durable, and those that are tied to it. It
// returns them, or none if the committer is no member. The caller stops their log groups.
func (j *Joint) Lose(c *Committer) (lost []*Committer) {
	all := c.tied && !invariant.Mutated(invariant.OutliveTie)
	j.members = slices.DeleteFunc(j.members, func(m *Committer) bool {
		if m == c || (all && m.tied) {
			m.joint = nil
			m.tied = false
			lost = append(lost, m)
		}
		return m.joint == nil
	})
	return lost
}

// Tie reports whether an opening of a log group may see the records that a committer has now. If
// so, none of its later records becomes durable without them.
func (j *Joint) Tie(from *Committer, group uint16, epoch msg.Epoch) bool {
	at := slices.IndexFunc(j.members, func(m *Committer) bool { return m.group == group && m.epoch == epoch })
	if at < 0 || from.joint != j {
		return false
	}
	to := j.members[at]
	if len(from.open) > from.tiedMax() && !invariant.Mutated(invariant.OutgrowTie) {
		return false // its next frame would lack the last records
	}
	if len(to.open) > to.tiedMax() {
		return false // small frames would hold it back
	}
	from.tied, to.tied = true, true
	return true
}

// Next returns the parts of the next commit; the caller calls Written or Lose for each share. Without
// parts, it returns when to call again at the latest; 0: after an Append, Want or Written.
func (j *Joint) Next(now msg.Time) (parts []Part, wait time.Duration) {
	// Tied committers hand out frames only together, so one that is in a commit holds up the others.
	held := slices.ContainsFunc(j.members, func(c *Committer) bool { return c.tied && c.busy })
	ready := func(c *Committer) bool { return !c.busy && len(c.open) > 0 && (!c.tied || !held) }

	count, urgent := 0, false
	j.wanted = 0
	j.openSince = now
	j.landed = min(j.landed, now)
	for _, c := range j.members {
		if ready(c) {
			c.openSince = min(c.openSince, now) // the clock may have been set back
			count++
			urgent = urgent || c.urgent()
			j.wanted += c.wanted
			j.openSince = min(j.openSince, c.openSince)
		}
	}
	if wait := j.wait(now); count > 0 && !urgent && wait > 0 {
		return nil, wait
	}

	if count > 0 {
		j.flown = j.wanted
		parts = make([]Part, 0, count)
	}
	shares := make(Part, 0, count)
	for _, c := range j.members {
		if ready(c) && !c.tied {
			shares = append(shares, Share{c, c.handOut(c.swap(c.limit))})
			c.busy = true
			parts = append(parts, shares[len(shares)-1:])
		}
	}
	if !held {
		parts = j.untie(parts)
	}
	return parts, 0
}

// untie ends all ties, and adds the part of the tied committers if one of them has a frame.
func (j *Joint) untie(parts []Part) []Part {
	var part Part
	framed := false
	for _, c := range j.members {
		if !c.tied {
			continue
		}
		s := Share{Committer: c}
		if len(c.open) > 0 {
			s.Frame = c.handOut(c.swap(c.tiedMax()))
		}

		c.tied = false
		if invariant.Mutated(invariant.SplitTie) && s.Frame != nil {
			c.busy = true
			parts = append(parts, Part{s})
			continue
		}
		part = append(part, s)
		framed = framed || s.Frame != nil
	}
	if !framed {
		return parts
	}

	// A committer without a frame is in the commit too, because its loops may hold a message of the others.
	for _, s := range part {
		s.Committer.busy = true
	}
	return append(parts, part)
}

// Written notes that the part of a share is durable. See Committer.Written.
func (j *Joint) Written(s Share, now msg.Time, took time.Duration, hash host.FrameHash) {
	s.Committer.busy = false
	if s.Frame != nil {
		s.Committer.Written(now, took, hash)
	}
	j.syncTime = took
	j.landed = now
}
