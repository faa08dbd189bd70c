package engine

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/views"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// builder gives the instances of a kind the rows of a new index, or deletes those of an old one. It does the
// slices that package views asks for, and commits their settings.
//
// Invariants:
//
//  1. A slice computes and records rows within one step, so no turn comes between the two.
//  2. The record with the progress of a slice follows those with its rows.
type builder struct {
	p     *Partition
	timer *timer // of the next slice
}

// heldSlicesMax is the number of commands that wait for loads above which no slice joins them.
const heldSlicesMax = 1024

// startBuilds begins the builds that the indexes need, and continues those of the last process.
func (u *builder) startBuilds() {
	u.commitViews(u.p.indexes.NeededBuilds("", u.lacksKind))
	u.p.indexes.BeginSamples(u.lacksKind)
	u.armSlice(0)
}

// changeView changes a declaration, and begins the builds that follow from it.
func (u *builder) changeView(c *view.Control) *msg.Error {
	if c.Action == view.ActionNone {
		return nil
	}
	settings, again, err := u.p.indexes.ChangeView(c)
	if err != nil {
		return err
	}
	u.commitViews(settings)
	builds := u.p.indexes.NeededRepairs(again, c.Repair, u.lacksKind)
	if c.Repair != "" && len(builds) == 0 {
		return nil
	}
	u.commitViews(builds)
	u.p.indexes.DropSamples(c.View)
	u.armSlice(0)
	return nil
}

// lacksKind reports whether the partition is known to have no instance of a kind.
func (u *builder) lacksKind(kind string) bool {
	lacks := u.p.cache.isWhole()
	u.p.instances.order.Ascend(&instance{ref: msg.Ref{Kind: kind}}, func(i *instance) bool {
		lacks = lacks && i.ref.Kind != kind
		return false
	})
	return lacks
}

func (u *builder) commitViews(settings []msg.Header) {
	if len(settings) > 0 {
		r := u.p.record(msg.RecordViews)
		r.Views = settings
		u.p.commit(r)
	}
}

// armSlice arms the timer of the next slice, if there is work. If that slice is lost with its load, another follows.
func (u *builder) armSlice(pause time.Duration) {
	u.p.timers.Disarm(u.timer)
	if u.p.indexes.NextBuild() == nil {
		u.timer = nil
		return
	}

	u.timer = u.p.timers.Arm(u.p.now.Add(pause), func(*Partition) {
		u.timer = nil
		u.armSlice(loadPause)
		if !u.p.cache.isStalled() && u.p.holding.Len() < heldSlicesMax && u.hasRoom() {
			u.p.holding.Hold(&msg.Command{Kind: msg.CommandRequest, Request: &msg.Request{Operation: msg.OperationRebuild}, Waiter: noWaiter{}}, nil)
		}
	})
}

// hasRoom reports whether the disk takes new work. Its reserve is too small for a build.
func (u *builder) hasRoom() bool { return u.p.config.Rows.IsFull == nil || !u.p.config.Rows.IsFull() }

// noWaiter drops the replies to the requests that a partition gives to itself.
type noWaiter struct{}

// Answer implements msg.Waiter.
func (noWaiter) Answer(msg.Reply) {}

// rebuilt has the changes that a slice has found for an instance.
type rebuilt struct {
	ref     msg.Ref
	changes []msg.Change

	isUnstable bool // in a sample: the index has made other changes when it was called again
}

// hasRows reports whether the index has succeeded for one of the changes.
func (r rebuilt) hasRows() bool {
	return slices.ContainsFunc(r.changes, func(c msg.Change) bool { return view.Failure(&c) == "" })
}

// rebuild does the next slice of a build, or compares a sample.
func (q request) rebuild() {
	p := q.p
	b, before := p.indexes.NextBuild(), p.index
	if b == nil {
		return
	}

	isSample := !b.Running
	found, cost := p.builder.slice(b)
	p.indexes.NoteCost(b, cost)
	switch {
	case isSample && len(found) > 0:
		p.builder.noteDifference(b, found)
		fallthrough
	case isSample:
		p.indexes.EndSample()
	default:
		for _, one := range found {
			i := p.cache.installListed(one.ref)
			if i == nil {
				i = p.findInstance(one.ref)
			}
			r := p.record(msg.RecordViews)
			r.Instance, r.Changes = i.ref, one.changes
			p.commit(r)
		}
		p.builder.commitViews(p.indexes.Progress(b))
	}

	p.builder.armSlice(p.indexes.EndSlice(p.now, before, p.index))
}

// noteDifference notes and reports the instances of a sample that differ. A rebuild would not end the difference of an
// unstable index, and refuses queries.
func (u *builder) noteDifference(b *view.Build, found []rebuilt) {
	reason := "the code makes other rows than the stored ones: raise the version of the index"
	isUnstable := slices.ContainsFunc(found, func(r rebuilt) bool { return r.isUnstable })
	if isUnstable {
		reason = "the index makes other rows at each call, so no change of it is repaired: let it depend only on its arguments"
	}
	u.p.indexes.NoteDifference(b, views.Difference{Key: found[0].ref.Key, IsOutdated: !isUnstable && slices.ContainsFunc(found, rebuilt.hasRows)})
	u.p.reportView(found[0].ref, b.View, reason)
}

// repeatsMax bounds the calls that look for an unstable index. A Go map with two entries changes its order in about one of eight.
const repeatsMax = 64

// isUnstable reports whether repeated calls of an index give different changes for one source. It takes about views.SampleTime at most.
func (u *builder) isUnstable(b *view.Build, i *instance, entry string, left int) bool {
	call := func() view.Result { return u.p.indexer.rebuildInstance(b, u.p.indexes.IndexOf(b), i, entry, left) }
	isSame := func(a, b msg.Change) bool { return a.Key == b.Key && string(a.Value) == string(b.Value) }
	first := call()
	for n, took := 0, first.Took; n < repeatsMax && took < views.SampleTime; n++ {
		next := call()
		took += next.Took
		both := min(len(first.Changes), len(next.Changes)) // a call may end early, for its time
		if !slices.EqualFunc(first.Changes[:both], next.Changes[:both], isSame) {
			return true
		}
	}
	return false
}

// slice returns the changes for the next instances of a build, and moves the build past them.
func (u *builder) slice(b *view.Build) (found []rebuilt, cost views.Cost) {
	timeMax := views.SliceTime
	if !b.Running {
		timeMax = views.SampleTime
	}

	from, left := u.p.indexes.SliceOf(b)
	left = u.p.cache.pageRows(left)
	isOfBuild := func(ref msg.Ref) bool { return ref.Kind == b.Kind && strings.HasPrefix(ref.Key, b.Prefix) }

	next := msg.Ref{}
	entry := string(b.Entry)
	bytes := 0
	rest := u.p.ascend(from, nil, func(i *instance) bool {
		next = i.ref
		if i.ref != from {
			entry = ""
		}
		if !isOfBuild(i.ref) || left <= 0 || bytes >= rows.PageBytes || cost.Took >= timeMax {
			return false
		}

		result := u.p.indexer.rebuildInstance(b, u.p.indexes.IndexOf(b), i, entry, left)
		left -= max(len(result.Changes), 1)
		cost.Took += result.Took
		cost.Sources += max(len(result.Changes), 1)

		// Leave out the rows that are stored already. After a clear, all of them have to be written again.
		cleared := false
		changes := slices.DeleteFunc(result.Changes, func(c msg.Change) bool {
			isSame := !cleared && i.hasRows(&c)
			cleared = cleared || (c.Kind == msg.ChangeClear && !isSame)
			return isSame
		})
		if len(changes) > 0 {
			one := rebuilt{ref: i.ref, changes: changes}
			one.isUnstable = !b.Running && one.hasRows() && !slices.ContainsFunc(found, rebuilt.hasRows) && u.isUnstable(b, i, entry, max(len(result.Changes), 1))
			found = append(found, one)
			bytes += (&msg.Outcome{Changes: changes}).Size()
		}

		// The next slice continues within this instance if it has further entries.
		entry = result.Next
		if entry != "" {
			return false
		}
		next = msg.Ref{}
		b.Done++
		return true
	})

	if next.Kind == "" {
		next, entry = rest, ""
	}
	b.Running = isOfBuild(next)
	b.Key = []byte(next.Key)
	b.Entry = []byte(entry)
	if !b.Running {
		b.Key, b.Entry = nil, nil
	}
	return found, cost
}
