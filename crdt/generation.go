package crdt

import (
	"slices"
	"strconv"
	"strings"
)

// A removal from an ORMap makes a replica lose its own changes of that key, although a concurrent update may bring them back.
// So the replica then continues under a new name, a generation. The name tells its replica and its age, and so a value can
// retire the old ones (docs/design/replica-components.md#deltas-of-a-crdt-map).

const (
	// generationMark follows the name of the replica. It is stored, and no usual name contains it.
	generationMark = "\x00/#"
	// generationsKept is the number of a replica's generations that a value keeps apart. An update
	// may stay unseen for this many removals and still keep its whole value. Each costs about ten bytes.
	generationsKept = 8
)

// generation returns the name of a replica for the writes since a number. A letter gives the
// length of the number, so that later generations sort after earlier ones.
func (r Replica) generation(since uint64) Replica {
	digits := strconv.FormatUint(since, 10)
	return r + Replica(generationMark+string(rune('a'+len(digits)-1))+digits)
}

func (r Replica) isGeneration() bool { return strings.Contains(string(r), generationMark) }

// owner returns the replica of a generation, also in nested maps. Any other name is its own owner.
func (r Replica) owner() Replica {
	owner, _, _ := strings.Cut(string(r), generationMark)
	return Replica(owner)
}

// formerName returns the name that a generation had up to release 0.4.0, such as a/12.
func (r Replica) formerName() Replica {
	owner, since, _ := strings.Cut(string(r), generationMark)
	if since == "" {
		return r
	}
	return Replica(owner + "/" + since[1:])
}

// newestGeneration returns the greatest name of an owner among the keys of a map, or "".
func newestGeneration[V any](names map[Replica]V, owner Replica) (newest Replica) {
	for name := range names {
		if name > newest && name.isGeneration() && name.owner() == owner {
			newest = name
		}
	}
	return newest
}

// horizons has the newest retired generation of each owner.
type horizons map[Replica]Replica

// horizonsOf returns the horizons that leave generationsKept of each owner's names.
func horizonsOf[V any](names map[Replica]V) (h horizons) {
	newer := map[Replica]int{}
	for _, name := range slices.Backward(sortedKeys(names)) {
		if !name.isGeneration() {
			continue
		}
		if newer[name.owner()] == generationsKept {
			h.raise(name)
		}
		newer[name.owner()]++
	}
	return h
}

func (h *horizons) raise(name Replica) {
	if name.isGeneration() && name > (*h)[name.owner()] {
		put(h, name.owner(), name)
	}
}

func (h *horizons) merge(other horizons) {
	for _, name := range other {
		h.raise(name)
	}
}

// cover reports whether a name is retired.
func (h horizons) cover(name Replica) bool {
	return len(h) > 0 && name.isGeneration() && name <= h[name.owner()]
}

// retirer is a value that remembers the names of its writers.
type retirer interface {
	// retire combines the old generations. The value shows the same as before, and replaces them in a merge.
	retire()
}

func retire(value any) {
	if r, ok := value.(retirer); ok {
		r.retire()
	}
}

func (c *GCounter) retire() { c.counts.retire() }

func (c *PNCounter) retire() {
	c.up.retire()
	c.down.retire()
}

func (v *Vote) retire() { v.changes.retire() }

func (s *ORSet) retire() { s.store.retire() }

func (m *ORMap[T, P]) retire() { m.store.retire() }

func (m *GMap[T, P]) retire() {
	for _, value := range m.values {
		retire(value)
	}
}

func (p *Product) retire() {
	for _, part := range p.parts() {
		retire(part)
	}
}

// sumMark follows a generation in the name under which a vector has the sum of it and all earlier ones.
const sumMark = "+"

// sumGuard ends the encoding of a vector with a sum, with the number 0. Release 0.4.0 refuses that
// number; otherwise it would count both a sum and the generations in it.
const sumGuard Replica = generationMark

func (r Replica) isSum() bool { return r.isGeneration() && strings.HasSuffix(string(r), sumMark) }

func (v vector) retire() {
	retired := horizonsOf(v)
	sums := vector{}
	for name, n := range v {
		if horizon := retired[name.owner()]; retired.cover(name) && !horizon.isSum() {
			sums[horizon+sumMark] = saturatedSum(sums[horizon+sumMark], n)
		}
	}
	v.merge(sums)
}

// dropRetired deletes the names that the newest sum of their owner stands for.
func (v vector) dropRetired() {
	var sums horizons
	for name := range v {
		if name.isSum() {
			sums.raise(name)
		}
	}
	for name := range v {
		if sums.cover(name) && name != sums[name.owner()] {
			delete(v, name)
		}
	}
}

// retire moves the horizons. Of an owner's retired entries with equal content, the newest stays.
func (s *store) retire() {
	s.horizons.merge(horizonsOf(s.seen))
	if len(s.horizons) == 0 {
		return
	}
	type content struct {
		owner      Replica
		key, value string
	}
	kept := map[content]bool{}
	for _, d := range slices.Backward(s.sortedDots()) {
		if !s.horizons.cover(d.replica) {
			continue
		}
		c := content{d.replica.owner(), s.entries[d].key, s.entries[d].value}
		if kept[c] {
			s.remove(d)
		}
		kept[c] = true
	}
	s.dropRetired()
}

// dropRetired forgets all about retired names, except the dots of their entries.
func (s *store) dropRetired() {
	for name := range s.seen {
		if s.horizons.cover(name) {
			delete(s.seen, name)
		}
	}
	for name := range s.floors {
		if s.horizons.cover(name) {
			delete(s.floors, name)
		}
	}
	for d := range s.entries {
		if s.horizons.cover(d.replica) {
			s.seen.add(d)
		}
	}
}

// touchesRetired reports whether a merge of another store adds anything about retired names.
func (s *store) touchesRetired(other *store) bool {
	for name := range other.seen {
		if s.horizons.cover(name) {
			return true
		}
	}
	return len(other.horizons) > 0 || (len(s.horizons) > 0 && len(other.floors) > 0)
}
