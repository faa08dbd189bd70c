package msg

import (
	"cmp"
	"slices"
	"time"
)

// This file defines the times that bring data no nearer to its deletion (docs/design/clock.md#time-that-does-not-count).

// Expiry has the facts that, beside the calendar, decide when the data of a partition expires. It is replaced and never changed.
type Expiry struct {
	Gaps Gaps
	TTLs []KindTTL // sorted by kind

	Retentions []KindRetention // sorted by kind; a workflow stays in the list without its code, as it does among the rules
}

// KindRetention says what becomes of the ended runs of a workflow, according to the last program that had its code.
type KindRetention struct {
	Kind       string
	Retention  time.Duration
	Tombstones bool
	Foreign    bool // a run may have a retention of its own
	AssumedAt  Time // of the start that has found neither the code nor a record; 0: a program has given the fields
}

// FindRetention returns the place of a workflow in Retentions, and reports whether it is there.
func (e *Expiry) FindRetention(kind string) (place int, found bool) {
	return slices.BinarySearchFunc(e.Retentions, kind, func(r KindRetention, kind string) int { return cmp.Compare(r.Kind, kind) })
}

// PutRetention adds or replaces the retention of a workflow. The list must not be shared yet.
func (e *Expiry) PutRetention(r KindRetention) {
	if n, found := e.FindRetention(r.Kind); found {
		e.Retentions[n] = r
	} else {
		e.Retentions = slices.Insert(e.Retentions, n, r)
	}
}

// KindTTL is the Kind.IdleTTL with which a partition has last started.
type KindTTL struct {
	Kind  string
	TTL   time.Duration
	Since Time // of the deployment that has added or shortened it; 0: no entity is older
}

// Gap is a time in which nothing could use the data: it lay in a backup, or the clock has jumped over that time.
type Gap struct {
	From, To Time
}

// Gaps are in order, and do not touch. A list is replaced and never changed.
type Gaps []Gap

// gapsMax bounds a list, which is a part of the head of each partition. A laptop that sleeps each night fills it in two months.
const gapsMax = 64

// End returns the end of the last gap, or 0.
func (g Gaps) End() Time {
	if len(g) == 0 {
		return 0
	}
	return g[len(g)-1].To
}

// After returns the time at which a duration has passed since a start, if the gaps do not count.
func (g Gaps) After(start Time, d time.Duration) Time {
	end := start.Add(d)
	if g.End() <= start {
		return end
	}

	for _, gap := range g {
		if gap.From > end {
			break
		}
		if gap.To > start {
			end = end.Add(time.Duration(gap.To - max(gap.From, start)))
		}
	}
	return end
}

// With returns the union with further gaps. It ignores empty ones.
func (g Gaps) With(more ...Gap) Gaps {
	all := slices.Concat(g, more)
	slices.SortFunc(all, func(a, b Gap) int { return cmp.Compare(a.From, b.From) })

	var union Gaps
	for _, gap := range all {
		switch last := len(union) - 1; {
		case gap.To <= gap.From:
		case last >= 0 && gap.From <= union[last].To:
			union[last].To = max(union[last].To, gap.To)
		default:
			union = append(union, gap)
		}
	}

	// At the bound, a gap moves up to the next. No data gets older by that, and the sum of the gaps stays.
	for len(union) > gapsMax {
		n := union.leastNeeded()
		union[n+1].From -= union[n].To - union[n].From
		union = slices.Delete(union, n, n+1)
	}
	return union
}

// leastNeeded returns the place of the gap whose move delays data least, in proportion to its age. Only the data from
// between its two neighbours is delayed. If the oldest gap moved each time, that would be all data since the first one.
func (g Gaps) leastNeeded() int {
	cost := func(n int) float64 { return float64(g[n+1].To-g[n-1].To) / float64(g.End()-g[n+1].To) }

	best := 1
	for n := 2; n < len(g)-2; n++ {
		if cost(n) < cost(best) {
			best = n
		}
	}
	return best
}

// AppendExpiryField appends a sub-message, unless e is nil.
func AppendExpiryField(b []byte, field FieldNumber, e *Expiry) []byte {
	if e == nil {
		return b
	}
	b, mark := OpenMessage(b, field, 0)
	for _, gap := range e.Gaps {
		open, inner := OpenMessage(b, 1, 0)
		b = CloseMessage(AppendTimeField(AppendTimeField(open, 1, gap.From), 2, gap.To), inner)
	}
	for _, t := range e.TTLs {
		open, inner := OpenMessage(b, 2, len(t.Kind))
		open = AppendStringField(open, 1, t.Kind)
		open = AppendUvarintField(open, 2, uint64(t.TTL))
		b = CloseMessage(AppendTimeField(open, 3, t.Since), inner)
	}
	for _, r := range e.Retentions {
		open, inner := OpenMessage(b, 3, len(r.Kind))
		open = AppendStringField(open, 1, r.Kind)
		open = AppendUvarintField(open, 2, uint64(r.Retention))
		open = AppendBoolField(open, 3, r.Tombstones)
		open = AppendBoolField(open, 4, r.Foreign)
		b = CloseMessage(AppendTimeField(open, 5, r.AssumedAt), inner)
	}
	return CloseMessage(b, mark)
}

// Expiry returns the current field as an Expiry.
func (d *Decoder) Expiry() *Expiry {
	e := new(Expiry)
	for s := range d.nested("Expiry") {
		switch s.Field() {
		case 1:
			e.Gaps = append(e.Gaps, s.gap())
		case 2:
			e.TTLs = append(e.TTLs, s.kindTTL())
		case 3:
			e.Retentions = append(e.Retentions, s.kindRetention())
		default:
			s.Unknown()
		}
	}
	return e
}

func (d *Decoder) gap() (g Gap) {
	for s := range d.nested("Gap") {
		switch s.Field() {
		case 1:
			g.From = s.Time()
		case 2:
			g.To = s.Time()
		default:
			s.Unknown()
		}
	}
	return g
}

func (d *Decoder) kindTTL() (t KindTTL) {
	for s := range d.nested("KindTTL") {
		switch s.Field() {
		case 1:
			t.Kind = s.Text()
		case 2:
			t.TTL = time.Duration(s.Uvarint())
		case 3:
			t.Since = s.Time()
		default:
			s.Unknown()
		}
	}
	return t
}

func (d *Decoder) kindRetention() (r KindRetention) {
	for s := range d.nested("KindRetention") {
		switch s.Field() {
		case 1:
			r.Kind = s.Text()
		case 2:
			r.Retention = time.Duration(s.Uvarint())
		case 3:
			r.Tombstones = s.Bool()
		case 4:
			r.Foreign = s.Bool()
		case 5:
			r.AssumedAt = s.Time()
		default:
			s.Unknown()
		}
	}
	return r
}
