// Package demand measures the work that waits for other processes, or runs in them, so that these can be
// stopped while there is none (docs/design/workers.md#demand-and-scaling-to-zero).
//
// Invariants:
//
//  1. An idle time is never longer than the time without work, however short that work was. In a
//     cluster this holds for work that is older than the last reports of the nodes.
//  2. Time that a meter has not watched is not idle.
//  3. An answer that may lack work says so.
//
// Nothing is stored. The package does not decide which process starts or stops.
package demand

import (
	"fmt"
	"hash/fnv"
	"time"
)

// The values of Key.Of.
const (
	OfPool       = "pool"       // the name is that of a pool of workers
	OfKAR        = "kar"        // see KAR
	OfCloudstate = "cloudstate" // the name is that of an application
)

// Key names whose work is counted.
type Key struct {
	Of   string `json:"of"`
	Name string `json:"name"`
}

// String returns OF/NAME.
func (k Key) String() string { return k.Of + "/" + k.Name }

// NeedsReports reports whether only proxies see all work of the key. Without an entry, its demand is unknown.
func (k Key) NeedsReports() bool { return k.Of == OfCloudstate }

// KAR returns the key of a service or an actor type of an application.
func KAR(app string, isService bool, name string) Key {
	if isService {
		return Key{OfKAR, app + "/service/" + name}
	}
	return Key{OfKAR, app + "/actor/" + name}
}

// Entry is the demand of one key.
type Entry struct {
	Key
	Count   int   `json:"count"`             // of the work that waits or runs
	IdleMS  int64 `json:"idle_ms"`           // since the last work
	Unknown bool  `json:"unknown,omitempty"` // its proxies are silent, so Count may be too low
}

// Answer is the answer of GET /v1/demand.
type Answer struct {
	Demand  []Entry `json:"demand"`            // sorted by key
	IdleMS  int64   `json:"idle_ms"`           // of each key without an entry, unless it needs reports
	Unknown string  `json:"unknown,omitempty"` // why all counts may be too low
	State   string  `json:"state"`             // changes when a key gets or loses its work, or Unknown changes
}

// seal removes the idle times that are not known, and sets State.
func (a *Answer) seal() {
	state := fnv.New64a()
	if a.Unknown != "" {
		a.IdleMS = 0
		_, _ = state.Write([]byte{1}) // a hash never fails
	}
	for n := range a.Demand {
		e := &a.Demand[n]
		if e.Count > 0 || e.Unknown {
			_, _ = fmt.Fprintln(state, e.Key, e.Count > 0, e.Unknown)
		}
		if e.Count > 0 || e.Unknown || a.Unknown != "" {
			e.IdleMS = 0
		}
	}
	a.State = fmt.Sprintf("%016x", state.Sum64())
}

// Report is the work at a proxy, of which the server sees only a part.
type Report struct {
	Count  int  `json:"count"`
	Active bool `json:"active"` // there was work since the last report
}

// ReportName is the name of a request of a session whose body is a Report as JSON.
const ReportName = "demand"

// ReportEvery is the time between two reports of a proxy, or of a node.
const ReportEvery = time.Second

// silenceMax is the age at which a report stops to count: several reports, and more than the lease of a proxy.
const silenceMax = 5 * ReportEvery
