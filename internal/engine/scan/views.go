package scan

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

const (
	// viewsMax bounds the open views of a partition. Another one ends the one that was not used
	// for the longest time.
	viewsMax = 16
	// viewIdleMax is the time after which a view without a request ends. A query ends sooner.
	viewIdleMax = 15 * time.Second
	// viewWorkMax bounds the rows that a view keeps between two slices, to about 32 MiB.
	viewWorkMax = 32 * sliceWork
)

// Views holds the next slice of each survey with a view. A view copies nothing in advance: it
// examines an instance early if that is about to change, and skips it later.
type Views []*Scan

// Begin begins a slice of a survey, at a partition whose last record has the index.
func (v *Views) Begin(q *msg.Survey, index msg.Index, now msg.Time) (*Scan, *msg.Error) {
	var open *Scan
	if n := slices.IndexFunc(*v, func(s *Scan) bool { return s.View == q.View }); n >= 0 {
		open = (*v)[n]
		*v = slices.Delete(*v, n, n+1)
	}
	switch {
	case q.View == 0 || q.From.Kind == "":
		return &Scan{Sum: Sum{Survey: *q}, now: now, index: index}, nil
	case open == nil || open.From != q.From: // the second: a reply was lost
		return nil, msg.Errorf(msg.CodeUnavailable, "partition %d has moved or changed too much during the query: try again", q.Partition)
	}
	open.now, open.work = now, 0
	return open, nil
}

// End ends a slice and returns its findings.
func (v *Views) End(s *Scan) *msg.Findings {
	if s.Cut(); s.View != 0 && s.Next.Kind != "" {
		next := &Scan{Sum: Sum{Survey: s.Survey}, IsOwn: s.IsOwn, now: s.now, index: s.index}
		next.From = s.Next
		*v = append(slices.Delete(*v, 0, max(0, len(*v)+1-viewsMax)), next)
	}
	return &s.Findings
}

// Before shows an instance to the views before a record changes it.
func (v *Views) Before(i *Instance, now msg.Time) {
	*v = slices.DeleteFunc(*v, func(s *Scan) bool {
		if i.Ref.Compare(s.From) >= 0 {
			s.examine(i)
		}
		return s.work > viewWorkMax || now-s.now > msg.Time(viewIdleMax)
	})
}
