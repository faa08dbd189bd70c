package msg

import (
	"cmp"
	"slices"
)

// This file defines the notes of a run about the signals that its code has not received
// (docs/design/starts-and-signals.md#signals-that-were-never-received). They need RulesDefaults, and never count requests.

// LettersField is the name of the map with the signals that ended runs and passes have left as dead letters, if those were
// too many for one record. Each key is the id of a letter, and each value an encoded Entry with one delivery.
const LettersField = `\letters`

// RunSignals has the notes of one run. It is replaced and never changed.
type RunSignals struct {
	// Waiting counts the signals in the journal and in Workflow.Begin that the code has not received. A run receives
	// the signals of one name in their order, so these are the last. It says nothing while the journal is empty.
	Waiting SignalCounts

	Unreceived SignalCounts   // have ended with the run or an earlier pass, and are no dead letters
	Letters    *SignalLetters // of a function that has ended; nil without starting signals among them
}

// SignalLetters selects the signals of a run that become dead letters. They are numbered from 0, in their order.
type SignalLetters struct {
	First     InvocationID // of letter 0; the id of each other one is larger by its number
	Delivered SignalCounts // the last ones of the journal
	WithBegin bool         // Workflow.Begin follows the journal for Delivered, because no turn has got it
	Carried   SignalCounts // all of these names in CarriedField
}

// SignalCount is a number of signals with the name that the journal has for them.
type SignalCount struct {
	Name  string
	Count uint64
}

// SignalCounts has at most one count for each name, sorted, and none is 0.
type SignalCounts []SignalCount

func (c SignalCounts) find(name string) (at int, found bool) {
	return slices.BinarySearchFunc(c, name, func(one SignalCount, name string) int { return cmp.Compare(one.Name, name) })
}

// Of returns the count for a name.
func (c SignalCounts) Of(name string) int {
	if at, found := c.find(name); found {
		return int(c[at].Count)
	}
	return 0
}

// Total returns the sum of the counts.
func (c SignalCounts) Total() (total int) {
	for _, one := range c {
		total += int(one.Count)
	}
	return total
}

// Add changes the count for a name in place. A count stops at 0.
func (c *SignalCounts) Add(name string, count int) {
	switch at, found := c.find(name); {
	case !found && count > 0:
		*c = slices.Insert(*c, at, SignalCount{name, uint64(count)})
	case !found:
	case int((*c)[at].Count)+count > 0:
		(*c)[at].Count = uint64(int((*c)[at].Count) + count)
	default:
		*c = slices.Delete(*c, at, at+1)
	}
}

// Plus returns the sum of two lists, and changes neither.
func (c SignalCounts) Plus(other SignalCounts) SignalCounts {
	if len(other) == 0 {
		return c
	}
	sum := slices.Clone(c)
	for _, one := range other {
		sum.Add(one.Name, int(one.Count))
	}
	return sum
}

// IsSignal reports whether a delivery is a signal, and no request.
func (d *Delivery) IsSignal() bool { return d.Kind == DeliverySignal && d.By.RequestID().IsZero() }

// SignalsOrZero returns a copy of the run's notes.
func (w *Workflow) SignalsOrZero() RunSignals {
	if w.Signals == nil {
		return RunSignals{}
	}
	return *w.Signals
}

// SetSignals replaces the run's notes.
func (w *Workflow) SetSignals(s RunSignals) {
	w.Signals = nil
	if len(s.Waiting)+len(s.Unreceived) > 0 || s.Letters != nil {
		w.Signals = new(s)
	}
}
