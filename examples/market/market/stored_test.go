//go:build integration

package market

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
)

// storedMarket is a directory of format 1, with checkpoints and a log after them. Release 0.9.0 has written it for the
// users of the drill, and was killed with open orders. A change of the market has to continue these runs.
const storedMarket = "0.9.0/small/market-format1"

// completedUnseen begins the names of those open orders of the ledger that had completed before the kill. Their results
// are gone once their retention is over.
const completedUnseen = "stored-open-0-"

// storedLedger is what those users have seen.
type storedLedger struct {
	PaidIn                  int64
	Completed, Failed, Open map[string]Order
	Applied, Refused        map[string]Exchange
}

// resume converts the stored market under kills, and lets customers wait for its open orders.
func resume(t *testing.T, seed uint64) *drill {
	s, kills := crashtest.Convert(t, seed, goldentest.Unpack(t, goldentest.Read(t, storedMarket+".txt")))
	t.Logf("%d kills during the conversion", kills)

	d := newDrill(t, s)
	if err := json.Unmarshal(goldentest.Read(t, storedMarket+".json"), &d.stored); err != nil {
		t.Fatal(err)
	}
	for name, o := range d.stored.Open {
		if strings.HasPrefix(name, completedUnseen) {
			d.stored.Completed[name] = o
			delete(d.stored.Open, name)
		}
	}
	for name, o := range d.stored.Open {
		d.users.Go(func() { d.awaitStored(name, o) })
	}
	return d
}

// awaitStored notes the end of a stored order. The time for its parcel may have run out since it was stored.
func (d *drill) awaitStored(name string, o Order) {
	err := again(func() error { return second(Orders.Result(d.client, name)) })
	if !expected(err, nil, ErrSoldOut, ErrRefused, ErrLost) {
		d.Errorf("order %s: %v", name, err)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		d.stored.Completed[name] = o
	} else {
		d.stored.Failed[name] = o
	}
}

// addStored adds the results from before the conversion to the ledger, which then has to fit the whole market.
func (d *drill) addStored() {
	d.paidIn += d.stored.PaidIn
	maps.Copy(d.completed, d.stored.Completed)
	maps.Copy(d.failed, d.stored.Failed)
	maps.Copy(d.applied, d.stored.Applied)
	maps.Copy(d.refused, d.stored.Refused)
}
