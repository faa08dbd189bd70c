package holdfasttest

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Workers sets the number of workers of a pool, or of a place such as "builders/eu". Each has 16 slots and a lease of ten
// seconds. Without workers, attempts wait until their Within is over.
//
// Each worker of a pool has a place of its own, which survives its crashes: "builders/1", "builders/2" and so on. By
// default a pool has two of them, and each other place that a call names gets a worker too. Once Workers names the pool or one
// of its places, the pool has only the workers that you have set.
func Workers(pool string, n int) Option {
	if n < 0 {
		panic(fmt.Sprintf("holdfasttest: pool %s has %d workers, want at least 0", pool, n))
	}
	if msg.IsPlace(pool) && msg.ValidPool(pool) != nil {
		panic(fmt.Sprintf("holdfasttest: %q is not the name of a place, want POOL/PLACE", pool))
	}
	return func(o *options) {
		if o.workers == nil {
			o.workers = map[string]int{}
		}
		o.workers[pool] = n
	}
}

// checkWorkers returns an error if Workers names a pool that no version of the app has.
func (r *runner) checkWorkers() error {
	for _, name := range slices.Sorted(maps.Keys(r.options.workers)) {
		pool := msg.PoolOf(name)
		hasPool := func(app *holdfast.App) bool {
			return slices.ContainsFunc(r.programOf(app).Describe().Activities, func(a program.Activity) bool { return a.Pool == pool })
		}
		if pool == "" || (!hasPool(r.app) && !slices.ContainsFunc(r.options.upgrades, hasPool)) {
			return fmt.Errorf("workers: no activity of the app has the option Pool(%q)", pool)
		}
	}
	return nil
}
