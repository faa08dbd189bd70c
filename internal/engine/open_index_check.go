package engine

import (
	"fmt"
	"math"
	"strings"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/runrows"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// CheckOpenIndex counts the entities and lists the timers, the waiting work and the activities, from the index of open work and from
// the instances themselves, and returns an error if they differ. It returns the number of timers and items that it has
// compared, which is 0 without a complete index. It is for tests.
func CheckOpenIndex(p *Partition) (compared int, err error) {
	defer rows.Catch(&err)
	if p.cache == nil || p.cache.openIndex.State != runrows.Complete {
		return 0, nil
	}

	var all []*instance
	p.allInstances(func(i *instance) bool {
		all = append(all, i)
		return true
	})
	if err := p.cache.compareCounts(all); err != nil {
		return 0, err
	}

	if _, err := p.compareOpenIndex(all, msg.Survey{Subject: msg.SubjectActivities, Limit: 1000}); err != nil {
		return 0, err
	}

	for _, subject := range []msg.Subject{msg.SubjectTimers, msg.SubjectWaiting} {
		list, err := p.compareOpenIndex(all, msg.Survey{Subject: subject, Limit: 1000})
		if err != nil {
			return 0, err
		}
		if len(list) == 0 {
			continue
		}

		compared += len(list)
		r := &list[len(list)/2]
		const undelayed = math.MaxUint16 &^ (1 << msg.ObstacleTime)
		for _, q := range []msg.Survey{
			{}, {Descending: true}, {After: r.Place}, {After: r.Place, Descending: true}, {Before: r.Place}, {Kind: r.Ref.Kind},
			{Until: r.Time}, {Key: r.Ref.Key}, {Conditions: 1 << r.Condition}, {Conditions: 1 << msg.ObstacleDeferred},
			{Conditions: undelayed}, {Conditions: undelayed &^ (1<<msg.ObstaclePaused | 1<<msg.ObstacleParked), Until: r.Time},
		} {
			q.Subject, q.Limit = subject, 2
			if _, err := p.compareOpenIndex(all, q); err != nil {
				return 0, err
			}
		}
	}
	return compared, nil
}

func (c *cache) compareCounts(all []*instance) error {
	var got, want scan.Scan
	c.tallyEntities(&got)
	for _, i := range all {
		if i.exists {
			want.AddEntities(i.ref.Kind, 1, i.bytes())
		}
	}
	if a, b := findingsText(&got.Findings), findingsText(&want.Findings); a != b {
		return fmt.Errorf("the index counts the entities as\n%s\nand they are\n%s", a, b)
	}
	return nil
}

func (p *Partition) compareOpenIndex(all []*instance, q msg.Survey) ([]msg.Row, error) {
	begin := func(q msg.Survey) *scan.Scan {
		s, _ := new(scan.Views).Begin(&q, p.index, p.now) // only a view fails
		s.Items = itemsOf(p)
		return s
	}

	want := begin(q)
	for _, i := range all {
		if q.Kind == "" || i.ref.Kind == q.Kind {
			want.Add(i.show(new(scan.Instance)))
		}
	}
	want.Cut()

	got := scan.Sum{Survey: q}
	for slice, more := q, true; more; more = slice.From.Kind != "" {
		s := begin(slice)
		p.visitInstances(s)
		got.Add(&s.Findings)
		slice.From = s.Next
	}
	got.Cut()

	if a, b := placesText(&got.Findings), placesText(&want.Findings); a != b {
		return nil, fmt.Errorf("the survey %+v finds in the index\n%s\nand in the instances\n%s", q, a, b)
	}
	return want.Rows, nil
}

func placesText(f *msg.Findings) string {
	var b strings.Builder
	fmt.Fprintln(&b, "total", f.Total)
	for _, r := range f.Rows {
		fmt.Fprintln(&b, r.Place, r.Condition)
	}
	return b.String()
}
