package driver

import (
	"sync/atomic"
	"time"
)

// Busy is a sum of the times that goroutines have worked. It is safe for concurrent use.
type Busy struct{ sum atomic.Int64 }

// origin lets Begin and End read only the monotonic clock. time.Now would read two.
var origin = time.Now()

// Begin returns the argument of End.
func (*Busy) Begin() time.Duration { return time.Since(origin) }

// End adds the time since Begin.
func (b *Busy) End(began time.Duration) { b.sum.Add(int64(time.Since(origin) - began)) }

// Take returns the sum, and sets it to zero.
func (b *Busy) Take() time.Duration { return time.Duration(b.sum.Swap(0)) }
