package client

import (
	"github.com/holdfast-io/holdfast/internal/base/operations"
)

// Operations on queues: Kind is the name of the queue, and Key one of its keys, or empty for the whole
// queue. Each returns {"name","key","concurrency","rate","per",…,"running","waiting","oldest"}.
const (
	QueueStatus      Operation = "queue_status"
	SetQueueLimits   Operation = "set_queue_limits"   // overrides the limits in Body, such as {"rate":3,"per":"1h"}
	ResetQueueLimits Operation = "reset_queue_limits" // removes the overrides
)

// Queued describes a run or an attempt that waits for a permit of a queue.
type Queued struct {
	Queue    string `json:"queue"`
	Key      string `json:"key"`
	Position int    `json:"position,omitempty"` // in its key, from 1; 0 while the ticket or its grant is on its way
	Farther  bool   `json:"farther,omitempty"`  // the true position is higher: counting ends at 1,000
	Why      string `json:"why,omitempty"`      // concurrency, key_concurrency, rate, key_rate, debounce, paused or undeclared
}

// orOfKey completes a request about a queue. If that names a key, it gets another row.
func orOfKey(row *operations.Row) func(*call, Request) error {
	return func(to *call, r Request) error {
		if r.Key != "" {
			if err := CheckKey(r.Key); err != nil {
				return err
			}
			to.target = row.At(r.Kind, r.Key)
		}
		return to.setBody(r)
	}
}
