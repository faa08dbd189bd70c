package answer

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
}

// Worker is a process that runs the activities of a pool.
type Worker struct {
	Name    string `json:"name"`
	Version string `json:"version"` // of its code
	State   string `json:"state"`   // StateServing, StateDraining or StateUnreachable
	Slots   int    `json:"slots"`
	Running int    `json:"running"`
}

// StateDraining is the state of a worker that takes no more attempts.
const StateDraining = "draining"
