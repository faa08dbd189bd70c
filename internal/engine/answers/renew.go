package answers

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// IsDueForRenewal reports whether half of the retention of an entry is over. So a caller that repeats its request at
// least that often keeps the entry, and however often it repeats it, that costs two records in a retention.
func (t *Table) IsDueForRenewal(a *Entry, now msg.Time) bool {
	return !a.Pending() && time.Duration(now-a.Time) >= t.limits.Retention/2
}
