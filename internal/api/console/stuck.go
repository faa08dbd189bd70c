package console

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const (
	// groupsWithRows is the number of causes whose first rows are shown, each for one request.
	groupsWithRows = 10
	rowsPerGroup   = 8
)

// group has the parked entities or the dead letters of one cause.
type group struct {
	answer.Trouble
	Parked      []answer.ParkedEntity `json:"parked,omitempty"`
	DeadLetters []answer.DeadLetter   `json:"dead_letters,omitempty"`
	Acceptable  bool                  `json:"-"`
	Next        string                `json:"next"`
}

// Until returns the time that limits an action to the rows of the group.
func (g group) Until() time.Time { return g.Last.Add(time.Nanosecond) }

// Retrying returns the number of runs that cannot get past an activity, as the first screen counts them.
func (p *page) Retrying() int { return p.countTroubled(answer.TroubleRetrying) }

// Failed returns the number of failed runs, as the first screen counts them.
func (p *page) Failed() int { return p.countTroubled(answer.TroubleFailed) }

func (p *page) countTroubled(troubleType string) (count int) {
	for _, t := range currentTroubles(p.Overview) {
		if t.Type == troubleType {
			count += t.Count
		}
	}
	return count
}

// stuck shows the beginning of each group, or a page of the one in the parameter "cause".
func (v *visit) stuck(p *page, _ []string) error {
	troubles, rows := troublesOf(p.Overview, answer.TroubleParked, answer.TroubleDeadLetter), rowsPerGroup
	if cause := p.Query.Get("cause"); cause != "" {
		troubles, rows = slices.DeleteFunc(troubles, func(t answer.Trouble) bool { return t.Cause != cause }), rowsPerPage
	}
	groups := make([]group, len(troubles))
	for i, t := range troubles {
		if groups[i].Trouble = t; i >= groupsWithRows {
			continue
		}
		list := "parked"
		if t.Type == answer.TroubleDeadLetter {
			list = "dead-letters"
		}
		if err := v.api.get(set(v1(list), "cause", t.Cause, "order", "newest", "limit", rows, "after", p.Query.Get("after")), &groups[i]); err != nil {
			return err
		}
		groups[i].Acceptable = len(groups[i].Parked) > 0 && isAcceptable(&groups[i].Parked[0].Parked)
	}
	p.Data, p.Live = groups, p.Address
	return nil
}
