package holdfasttest

import (
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Workers sets the number of workers of a pool; the default is 2. Each has 16 slots and a lease of ten
// seconds. Without workers, attempts wait until their Within is over.
func Workers(pool string, n int) Option {
	if n < 0 {
		panic(fmt.Sprintf("holdfasttest: pool %s has %d workers, want at least 0", pool, n))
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
	for _, pool := range slices.Sorted(maps.Keys(r.options.workers)) {
		hasPool := func(app *holdfast.App) bool {
			return slices.ContainsFunc(r.programOf(app).Describe().Activities, func(a program.Activity) bool { return a.Pool == pool })
		}
		if pool == "" || (!hasPool(r.app) && !slices.ContainsFunc(r.options.upgrades, hasPool)) {
			return fmt.Errorf("workers: no activity of the app has the option Pool(%q)", pool)
		}
	}
	return nil
}
