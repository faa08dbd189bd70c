package pools

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node/fair"
)

// This file describes the places for operators. It changes nothing.

// placeList collects the places of a node by name.
type placeList map[string]*answer.Place

func (list placeList) named(name string) *answer.Place {
	if list[name] == nil {
		list[name] = &answer.Place{Name: name}
	}
	return list[name]
}

func (list placeList) addWorker(w *answer.Worker) {
	p := list.named(w.Place)
	p.Workers++
	p.Running += w.Running
	if w.State == answer.StateServing {
		p.Slots += w.Slots
	}
}

// addAttempts adds the attempts that wait for places to those places, and to their pools.
func (list placeList) addAttempts(t *Table, pool func(name string) *answer.Pool) {
	serving := map[string][]*Peer{}
	for _, p := range t.peers {
		if p.state() == answer.StateServing {
			serving[p.Hello.Pool] = append(serving[p.Hello.Pool], p)
		}
	}

	for g := range t.Groups {
		for _, name := range slices.Sorted(maps.Keys(g.places)) {
			for _, l := range g.places[name].lanes {
				if l.unassigned() == 0 {
					continue
				}
				own := answer.Place{Waiting: l.unassigned(), Oldest: l.oldest()}
				whole := answer.Pool{Waiting: own.Waiting, WaitingForPlaces: own.Waiting, Oldest: own.Oldest}
				if !slices.ContainsFunc(serving[name], func(p *Peer) bool { return p.serves(l.line.Activity) }) {
					own.Unserved = []string{l.line.Name}
				} else if l.isStalled() {
					whole.Stalled = []string{l.line.Name}
				}
				addPlaceWaits(list.named(name), &own)
				AddWaits(pool(l.line.Pool), &whole)
			}
		}
	}
}

// oldest returns the time at which the first waiting attempt became due, or the zero time.
func (l *placeLane) oldest() time.Time {
	if a := l.waiting.First(); a != nil {
		return fair.Since(a.run).Std()
	}
	return time.Time{}
}

// isStalled reports whether an attempt has waited for stallAfter, and none has ended in its place meanwhile.
func (l *placeLane) isStalled() bool {
	a, g := l.waiting.First(), l.place.group
	return a != nil && g.table.now >= max(l.place.moved, fair.Since(a.run)-g.offset).Add(stallAfter)
}

// addTo gives each pool its places. Of those without a worker, it keeps the answer.AbsentPlacesMax that have waited longest.
func (list placeList) addTo(pool func(name string) *answer.Pool) {
	names := slices.Sorted(maps.Keys(list))
	absent := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return list[name].Workers > 0 })
	if len(absent) > answer.AbsentPlacesMax {
		sorting.Slice(absent, func(a, b string) int { return list[a].Oldest.Compare(list[b].Oldest) })
		for _, name := range absent[answer.AbsentPlacesMax:] {
			delete(list, name)
		}
	}

	for _, name := range names {
		to := pool(msg.PoolOf(name))
		if p := list[name]; p != nil {
			to.Places = append(to.Places, *p)
		} else {
			to.MorePlaces = true
		}
	}
}

// addPlaceWaits adds the waiting attempts of a part of a place to the whole.
func addPlaceWaits(to, part *answer.Place) {
	to.Waiting += part.Waiting
	to.Oldest = older(to.Oldest, part.Oldest)
	to.Unserved = union(to.Unserved, part.Unserved)
}

// AddPlaces adds the attempts in the places of another node to a pool. Each node has the same workers.
func AddPlaces(to, other *answer.Pool) {
	to.MorePlaces = to.MorePlaces || other.MorePlaces
	known := len(to.Places)
	for _, part := range other.Places {
		at, found := slices.BinarySearchFunc(to.Places[:known], part.Name, func(p answer.Place, name string) int { return strings.Compare(p.Name, name) })
		if !found && part.Running+part.Waiting == 0 {
			continue
		}
		if !found {
			at = len(to.Places)
			to.Places = append(to.Places, answer.Place{Name: part.Name, Workers: part.Workers})
		}
		to.Places[at].Running += part.Running
		addPlaceWaits(&to.Places[at], &part)
	}
	sorting.Slice(to.Places, func(a, b answer.Place) int { return cmp.Compare(a.Name, b.Name) })
}
