package answer

import "time"

// Pools is the answer of GET /v1/pools.
type Pools struct {
	Pools []Pool `json:"pools"`
}

// Pool is a pool of workers. Its numbers are those of all nodes.
type Pool struct {
	Name       string   `json:"name"`
	Activities []string `json:"activities"`         // that the code of the server gives it
	Unserved   []string `json:"unserved,omitempty"` // activities that no worker takes
	InServer   bool     `json:"in_server"`          // the server runs the activities itself
	Slots      int      `json:"slots"`              // of the workers that take attempts
	Running    int      `json:"running"`
	Waiting    int      `json:"waiting"` // attempts without a slot
	Workers    []Worker `json:"workers"`

	Oldest  time.Time    `json:"oldest,omitzero"`   // when the attempt that waits longest became due
	Stalled []string     `json:"stalled,omitempty"` // activities with waiting attempts, of which none has ended for a minute
	Holders []SlotHolder `json:"holders,omitempty"` // up to SlotHoldersMax, the oldest first

	WaitingForPlaces int     `json:"waiting_for_places,omitempty"` // of Waiting, the attempts that name a place
	Places           []Place `json:"places,omitempty"`             // that have a worker or a waiting attempt, by name
	MorePlaces       bool    `json:"more_places,omitempty"`        // a node has more than AbsentPlacesMax without a worker
}

// WaitingForAny returns the number of waiting attempts that name no place.
func (p *Pool) WaitingForAny() int { return p.Waiting - p.WaitingForPlaces }

// AbsentPlacesMax bounds the places without a worker that a node lists, and sends to all others once a second.
// It lists those whose attempts have waited longest.
const AbsentPlacesMax = 1000

// Place is the part of a pool whose workers were started with --pool POOL/PLACE.
type Place struct {
	Name     string    `json:"name"` // POOL/PLACE
	Workers  int       `json:"workers"`
	Slots    int       `json:"slots"` // of the workers that take attempts
	Running  int       `json:"running"`
	Waiting  int       `json:"waiting"`            // attempts that name it, and have no slot
	Oldest   time.Time `json:"oldest,omitzero"`    // when the attempt that waits longest became due
	Unserved []string  `json:"unserved,omitempty"` // activities whose attempts wait, and that no worker of the place takes
}

// IsStalled reports whether attempts wait behind holders that do not end.
func (p *Pool) IsStalled() bool { return len(p.Stalled) > 0 && len(p.Holders) > 0 }

// SlotHoldersMax bounds Pool.Holders, which each node sends to all others once a second.
const SlotHoldersMax = 10

// SlotHolder is an attempt that has a slot of a worker.
type SlotHolder struct {
	Kind     string    `json:"kind"` // of its run or entity
	Key      string    `json:"key"`
	Run      uint64    `json:"run"`
	Step     uint64    `json:"step"`
	Activity string    `json:"activity"`
	Worker   string    `json:"worker"`
	Since    time.Time `json:"since"` // when its present owner assigned or adopted it
}

// Worker is a process that runs the activities of a pool.
type Worker struct {
	Name    string `json:"name"`
	Version string `json:"version"` // of its code
	State   string `json:"state"`   // StateServing, StateDraining or StateUnreachable
	Slots   int    `json:"slots"`
	Running int    `json:"running"`
	Waiting int    `json:"waiting,omitempty"` // attempts that wait for it because of their keys
	Place   string `json:"place,omitempty"`   // POOL/PLACE
}

// StateDraining is the state of a worker that takes no more attempts.
const StateDraining = "draining"
