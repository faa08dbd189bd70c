package pools

import (
	"fmt"
	"slices"
	"testing"
)

// dispatchLoad describes the attempts of a benchmark, and the work that waits beside them.
type dispatchLoad struct {
	name   string
	placed bool // the attempts name the places in turn
	absent bool // as many other places have a backlog, and no worker
	full   bool // as many other places have a backlog behind a busy worker
	shared bool // the log groups of a cluster compete for the slots of each worker
}

// Does an attempt cost more when its pool has more places? Each place has a worker, and one operation takes an attempt
// from its submission to its durable outcome.
func BenchmarkDispatch(b *testing.B) {
	for _, load := range []dispatchLoad{
		{name: "placed", placed: true},
		{name: "placed-beside-absent", placed: true, absent: true},
		{name: "placed-beside-full", placed: true, full: true},
		{name: "placed-shared", placed: true, shared: true},
		{name: "any"},
		{name: "any-beside-absent", absent: true},
		{name: "any-beside-full", full: true},
		{name: "any-shared", shared: true},
	} {
		for _, count := range []int{100, 1000} {
			b.Run(fmt.Sprintf("%s/places=%d", load.name, count), func(b *testing.B) {
				r, places := load.prepare(count)
				b.ReportAllocs()
				for n := 0; b.Loop(); n++ {
					r.submit("apply", places[n%count])
					r.finish(0)
					r.pass(takenPause)
				}
			})
		}
	}
}

// prepare returns a table with a number of idle places, and the place for each attempt in turn.
func (l dispatchLoad) prepare(count int) (r *placeRig, places []string) {
	const slots, backlog = 4, 10
	r = newPlaceRig(1)
	places = make([]string, count)
	for n := range count {
		own, other := fmt.Sprint("p/", n), fmt.Sprint("p/other-", n)
		if l.placed {
			places[n] = own
		}
		worker := r.join(own, own, slots)
		if l.shared {
			r.table.Receive(worker, &Room{Slots: slots, Shared: true})
		}

		if l.full {
			r.join(other, other, slots)
		}
		if l.absent || l.full {
			r.submit("apply", slices.Repeat([]string{other}, backlog)...)
		}
	}
	r.assigned = nil // these never end
	return r, places
}
