package openrows

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Reader reads the rows of some groups. Its methods panic with a rows.Failure if a read fails.
type Reader struct {
	Source rows.Reader // has all written batches; the caller hides the instances of later ones

	keys   rows.Keys
	groups []Group
	hidden map[string]bool // by encoded ref
}

// Reader returns a Reader of some classes of the kinds that covers selects. It needs a Source unless it has no rows.
func (t *Table) Reader(classes Classes, covers func(kind string) bool) *Reader {
	r := &Reader{keys: t.Keys}
	for _, g := range t.groups {
		if classes.Has(g.Class) && covers(g.Kind) {
			r.groups = append(r.groups, g)
		}
	}
	return r
}

// OfKind returns a Reader of only one kind.
func (r *Reader) OfKind(kind string) *Reader {
	one := *r
	one.groups = slices.DeleteFunc(slices.Clone(r.groups), func(g Group) bool { return g.Kind != kind })
	return &one
}

// Size returns the number of rows, and that of the uncounted ones among them.
func (r *Reader) Size() (all, uncountedRows int) {
	for _, g := range r.groups {
		all += g.Rows
		if uncounted.Has(g.Class) {
			uncountedRows += g.Rows
		}
	}
	return all, uncountedRows
}

// Hide leaves an instance out, whose entries the groups include. A repeat has no effect.
func (r *Reader) Hide(ref msg.Ref, entries Entries) {
	name := r.keys.Of(rows.TableOpen, ref)[rows.TableBytes:]
	if r.hidden[name] {
		return
	}
	if r.hidden == nil {
		r.hidden = map[string]bool{}
	}
	r.hidden[name] = true

	for e := range entries.all {
		if at, found := findGroup(r.groups, ref.Kind, e.Class); found {
			r.groups[at].Rows--
			r.groups[at].Sum -= e.Count
		}
	}
}

// row is a row that is not hidden. It is valid during one call.
type row struct {
	time  msg.Time
	count int
	name  []byte // the encoded ref
}

func refOf(name []byte) msg.Ref {
	ref, err := rows.ParseRun(name)
	rows.Must(err)
	return ref
}

// bounds returns the first key of a group, and the first one after it.
func (r *Reader) bounds(g *Group) (from, before string) {
	return r.keys.OpenFrom(g.Kind, byte(g.Class), 0), r.keys.OpenFrom(g.Kind, byte(g.Class)+1, 0)
}

// each yields the rows of a group between two keys.
func (r *Reader) each(g *Group, from, before string, backwards bool, yield func(row) bool) {
	if from >= before || g.Rows == 0 {
		return
	}

	scan := r.Source.Scan
	if backwards {
		scan = r.Source.ScanBack
	}
	nameAt := len(r.keys.OpenFrom(g.Kind, 0, 0))
	rows.Must(scan(from, before, func(key, value []byte) bool {
		count, size := binary.Uvarint(value)
		if len(key) < nameAt || size <= 0 {
			rows.Must(fmt.Errorf("%w: the row %q has no time or no count", host.ErrCorrupt, key))
		}
		name := key[nameAt:]
		return r.hidden[string(name)] || yield(row{msg.Time(binary.BigEndian.Uint64(key[nameAt-8:])), int(count), name})
	}))
}

// Kinds returns the kinds that have rows, in order.
func (r *Reader) Kinds() (kinds []string) {
	for _, g := range r.groups {
		kinds = append(kinds, g.Kind)
	}
	return slices.Compact(kinds)
}

// Delays has the numbers of the items that wait for their time, by encoded ref.
type Delays map[string]int

// CountDelays adds the rows of a Reader of the classes Start and Delayed, without the messages that are due.
func (r *Reader) CountDelays(d Delays, now msg.Time) {
	for n := range r.groups {
		g := &r.groups[n]
		from, before := r.bounds(g)
		if g.Class == Delayed {
			from = r.keys.OpenFrom(g.Kind, byte(g.Class), now+1)
		}
		r.each(g, from, before, false, func(x row) bool {
			d[string(x.name)] += x.count
			return true
		})
	}
}

// Instances returns the instances with rows in order, from a ref on. It leaves out those whose items are all among the
// delays and, unless until is 0, those that have only later rows. It reads all other rows, because they are sorted by time.
func (r *Reader) Instances(first msg.Ref, until msg.Time, delays Delays) (refs []msg.Ref) {
	var names []string
	items := map[string]int{} // of the instances with delays, at any time
	least := r.keys.Of(rows.TableOpen, first)[rows.TableBytes:]
	for n := range r.groups {
		from, before := r.bounds(&r.groups[n])
		r.each(&r.groups[n], from, before, false, func(x row) bool {
			if delays[string(x.name)] > 0 {
				items[string(x.name)] += x.count
			}
			isLater := until > 0 && x.time > until
			if !isLater && string(x.name) >= least {
				names = append(names, string(x.name))
			}
			return !isLater || len(delays) > 0
		})
	}

	names = slices.DeleteFunc(names, func(name string) bool { return delays[name] > 0 && items[name] == delays[name] })
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		refs = append(refs, refOf([]byte(name)))
	}
	return refs
}

// Choice has the instances that a partition may add to a page of a list.
type Choice struct {
	Counted   []msg.Ref // their timers or items are in Total
	Uncounted []msg.Ref
	Total     int      // timers or items of all instances that are neither hidden nor uncounted
	Expires   msg.Time // at which the next delayed message is due, and leaves the list; 0: there is none
}

// Choose returns the instances for the page of a survey, whose only filters are those of the Reader.
func (r *Reader) Choose(q *msg.Survey, now msg.Time) (c Choice) {
	var offers []offer
	for n := range r.groups {
		g := &r.groups[n]
		from, before := r.bounds(g)
		if uncounted.Has(g.Class) {
			r.each(g, from, before, false, func(x row) bool {
				c.Uncounted = append(c.Uncounted, refOf(x.name))
				return true
			})
			continue
		}

		c.Total += g.Sum
		if g.Class == Delayed {
			r.dropOverdue(g, now, &c)
			from = r.keys.OpenFrom(g.Kind, byte(g.Class), now+1)
		}
		offers = r.appendOffers(offers, g, from, before, q)
	}

	slices.SortFunc(offers, func(a, b offer) int { return a.place.Compare(&b.place) })
	if q.Descending {
		slices.Reverse(offers)
	}
	for n, sure := 0, 0; n < len(offers) && sure < q.Limit; n++ {
		c.Counted = append(c.Counted, offers[n].place.Ref)
		sure += offers[n].sure
	}
	slices.SortFunc(c.Counted, msg.Ref.Compare)
	c.Counted = slices.Compact(c.Counted)
	return c
}

// dropOverdue takes the delayed messages that are due out of a choice.
func (r *Reader) dropOverdue(g *Group, now msg.Time, c *Choice) {
	from, before := r.bounds(g)
	r.each(g, from, before, false, func(x row) bool {
		if x.time <= now {
			c.Total -= x.count
		} else if c.Expires == 0 || x.time < c.Expires {
			c.Expires = x.time
		}
		return x.time <= now
	})
}

// offer is a row that may belong to a page.
type offer struct {
	place msg.Place // without a name
	sure  int       // its timers or items that certainly follow the previous page
}

// appendOffers appends the first rows of a group that lie between two keys, and between the places of a survey.
func (r *Reader) appendOffers(offers []offer, g *Group, from, before string, q *msg.Survey) []offer {
	// A row has no names, so the rows at both places are included.
	low, high := q.After, q.Before
	if q.Descending {
		low, high = high, low
	}
	if low.Ref.Kind != "" && low.Time >= 0 {
		from = max(from, r.keys.Open(g.Kind, byte(g.Class), low.Time, low.Ref))
	}
	if high.Ref.Kind != "" {
		before = min(before, r.keys.Open(g.Kind, byte(g.Class), max(high.Time, 0), high.Ref)+"\x00")
	}

	sure := 0
	r.each(g, from, before, q.Descending, func(x row) bool {
		o := offer{msg.Place{Time: x.time, Ref: refOf(x.name)}, x.count}
		if o.place.Time == q.After.Time && o.place.Ref == q.After.Ref {
			o.sure = 0
		}
		offers = append(offers, o)
		sure += o.sure
		return sure < q.Limit
	})
	return offers
}
