package engine

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// rebuilding gives the instances of a kind the rows of a new index, or deletes those of an old one.
//
// Invariants:
//
//  1. A slice computes and records rows within one step, so no turn comes between the two.
//  2. The record with the progress of a slice follows those with its rows.
type rebuilding struct {
	timer     *timer
	lastIndex msg.Index         // after the last slice
	samples   []view.Build      // finished builds whose first instances are still to be compared with the code
	differs   map[string]string // a key, by the name of the build
}

const (
	// sliceSources is the number of sources in a slice, which takes about 2 ms.
	sliceSources = 64
	// Partitions share loops, so they take turns: a round has a slot of slicePause for each. One with other work
	// leaves out busyRounds, and pauses for at least slicePauseBusy.
	slicePause     = 2 * time.Millisecond
	slicePauseBusy = 100 * time.Millisecond
	busyRounds     = 3
	// heldSlicesMax is the number of commands that wait for loads above which no slice joins them.
	heldSlicesMax = 1024
	// sampleSources is the number of sources of an index that a start compares, in all partitions together.
	sampleSources = 100
)

// startBuilds begins the builds that the indexes need, and continues those of the last process.
func (p *Partition) startBuilds() {
	x := &p.indexing
	p.commitViews(p.neededBuilds(""))
	x.differs = map[string]string{}
	for _, b := range x.builds.Values() {
		if !b.Running && p.isViewOfCode(b.View) && !p.lacksKind(b.Kind) {
			x.samples = append(x.samples, b)
		}
	}
	p.armSlice(0)
}

// neededBuilds returns the settings that begin a build for each index that has changed, and for those of one view.
func (p *Partition) neededBuilds(again string) (list []msg.Header) {
	x := &p.indexing
	for _, index := range x.all {
		name := buildName(index.View, index.Kind)
		if known, _ := x.builds.Get(name); known.Version != index.Version || index.View == again {
			b := view.Build{View: index.View, Kind: index.Kind, Prefix: index.Prefix, Version: index.Version, Running: !p.lacksKind(index.Kind)}
			if known.View != "" && known.Prefix != b.Prefix { // it deletes the rows of the other keys, too
				b.Prefix = ""
			}
			list = append(list, setting(name, &b))
		}
	}
	x.builds.Scan(func(name string, b view.Build) bool {
		if b.Version != "" && p.indexOf(&b) == nil && !invariant.Mutated(invariant.KeepBuild) {
			list = append(list, setting(name, &view.Build{View: b.View, Kind: b.Kind, Prefix: b.Prefix, Running: true}))
		}
		return true
	})
	return list
}

// lacksKind reports whether the partition is known to have no instance of a kind.
func (p *Partition) lacksKind(kind string) bool {
	lacks := p.cache.isWhole()
	p.instances.order.Ascend(&instance{ref: msg.Ref{Kind: kind}}, func(i *instance) bool {
		lacks = lacks && i.ref.Kind != kind
		return false
	})
	return lacks
}

// indexOf returns the index of a build, or nil.
func (p *Partition) indexOf(b *view.Build) *view.Index {
	for _, x := range p.indexing.ofKind[b.Kind] {
		if x.View == b.View {
			return x
		}
	}
	return nil
}

func (p *Partition) commitViews(settings []msg.Header) {
	if len(settings) > 0 {
		r := p.record(msg.RecordViews)
		r.Views = settings
		p.commit(r)
	}
}

// nextBuild returns the build that gets the next slice, or nil. One whose kind is not served waits for other code.
func (p *Partition) nextBuild() *view.Build {
	for _, b := range p.indexing.builds.Values() {
		if b.Running && (b.Version == "" || p.kinds[b.Kind] != nil && p.config.Index != nil) {
			return &b
		}
	}
	if samples := p.indexing.samples; len(samples) > 0 {
		return new(samples[0])
	}
	return nil
}

// armSlice arms the timer of the next slice, if there is work. If that slice is lost with its load, another follows.
func (p *Partition) armSlice(pause time.Duration) {
	x := &p.indexing
	if p.timers.Disarm(x.timer); p.nextBuild() == nil {
		x.timer = nil
		return
	}
	x.timer = p.timers.Arm(p.now.Add(pause), func(p *Partition) {
		x.timer = nil
		if p.armSlice(loadPause); !p.cache.isStalled() && p.holding.Len() < heldSlicesMax {
			p.holding.Hold(&msg.Command{Kind: msg.CommandRequest, Request: &msg.Request{Operation: msg.OperationRebuild}, Waiter: noWaiter{}}, nil)
		}
	})
}

// untilSlot returns the pause after a slice. So all builds together take about one processor, or beside other work a quarter.
func (p *Partition) untilSlot(isBusy bool) time.Duration {
	round, least := time.Duration(p.config.Partitions)*slicePause, time.Duration(0)
	if isBusy {
		least = max(busyRounds*round, slicePauseBusy)
	}
	slot := time.Duration(p.config.Partition) * slicePause
	return least + round - (time.Duration(p.now)+least+round-slot)%round
}

// noWaiter drops the replies to the requests that a partition gives to itself.
type noWaiter struct{}

// Answer implements msg.Waiter.
func (noWaiter) Answer(msg.Reply) {}

// sliceOf returns the first instance of a build's next slice, and the number of its sources.
func (p *Partition) sliceOf(b *view.Build) (from msg.Ref, sources int) {
	if sources = sliceSources; !b.Running {
		sources = sampleSources/p.config.Partitions + 1
	}
	return msg.Ref{Kind: b.Kind, Key: max(b.Prefix, string(b.Key))}, min(sources, p.cache.PageRows)
}

// rebuilt has the changes that a slice has found for an instance.
type rebuilt struct {
	ref     msg.Ref
	changes []msg.Change
}

// rebuild does the next slice of a build, or compares a sample.
func (q request) rebuild() {
	p, x := q.p, &q.p.indexing
	b, pause := p.nextBuild(), p.untilSlot(p.index != x.lastIndex)
	if b == nil {
		return
	}
	name, isSample := buildName(b.View, b.Kind), !b.Running
	switch found := p.slice(b); {
	case isSample && len(found) > 0:
		x.differs[name] = found[0].ref.Key
		p.reportUnheard(&msg.Message{Target: found[0].ref, Handler: "index of view " + b.View},
			"the code makes other rows than the stored ones: raise the version of the index")
		fallthrough
	case isSample:
		x.samples = x.samples[1:]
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
		if delete(x.differs, name); !b.Running && b.Version == "" {
			b = nil
		}
		p.commitViews([]msg.Header{setting(name, b)})
	}
	x.lastIndex = p.index
	p.armSlice(pause)
}

// slice returns the changes for the next instances of a build, and moves the build past them.
func (p *Partition) slice(b *view.Build) (found []rebuilt) {
	from, left := p.sliceOf(b)
	isOfBuild := func(ref msg.Ref) bool { return ref.Kind == b.Kind && strings.HasPrefix(ref.Key, b.Prefix) }
	next, entry, bytes := msg.Ref{}, string(b.Entry), 0
	rest := p.ascend(from, nil, func(i *instance) bool {
		if next = i.ref; i.ref != from {
			entry = ""
		}
		if !isOfBuild(i.ref) || left <= 0 || bytes >= rows.PageBytes {
			return false
		}
		result := p.rebuildInstance(b, i, entry, left)
		left -= max(len(result.Changes), 1)
		cleared := false
		changes := slices.DeleteFunc(result.Changes, func(c msg.Change) bool {
			isSame := !cleared && i.hasRows(&c)
			cleared = cleared || c.Kind == msg.ChangeClear && !isSame
			return isSame
		})
		if len(changes) > 0 {
			found, bytes = append(found, rebuilt{i.ref, changes}), bytes+(&msg.Outcome{Changes: changes}).Size()
		}
		if entry = result.Next; entry != "" {
			return false
		}
		next, b.Done = msg.Ref{}, b.Done+1
		return true
	})
	if next.Kind == "" {
		next, entry = rest, ""
	}
	if b.Running, b.Key, b.Entry = isOfBuild(next), []byte(next.Key), []byte(entry); !b.Running {
		b.Key, b.Entry = nil, nil
	}
	return found
}

// rebuildInstance returns the rows of some sources of an instance. It first deletes rows that may be of other sources.
func (p *Partition) rebuildInstance(b *view.Build, i *instance, entry string, limit int) view.Result {
	x, deletion := p.indexOf(b), []msg.Change{{Kind: msg.ChangeClear, Field: view.FieldPrefix + b.View}}
	if x == nil || !strings.HasPrefix(i.ref.Key, x.Prefix) {
		return view.Result{Changes: deletion}
	}
	result := p.callIndex(i, &view.Call{Index: x, From: entry, Limit: limit})
	if f := i.fieldNamed(deletion[0].Field); f != nil && entry == "" && b.Running {
		if root, _ := f.Entries.Get(""); x.Field != "" || f.Len() > 1 || root == nil {
			result.Changes = append(deletion, result.Changes...)
		}
	}
	return result
}
