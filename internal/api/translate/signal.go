package translate

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// signalWaits has the waits for signals that are open at a place in a journal.
type signalWaits []answer.SignalWait

// receive removes and returns the wait that a delivery ends. It is zero if there is none.
func (open *signalWaits) receive(d *msg.Delivery) (wait answer.SignalWait) {
	if at := open.find(d.Name); at >= 0 && d.Kind == msg.DeliverySignal {
		wait = (*open)[at]
		*open = slices.Delete(*open, at, at+1)
	}
	return wait
}

func (open signalWaits) find(name string) int {
	return slices.IndexFunc(open, func(w answer.SignalWait) bool { return w.Name == name })
}

// follow begins the waits of a turn that ends after a number of steps. It removes and returns those
// that the turn has given up.
func (open *signalWaits) follow(e *msg.Entry, steps int) (ended []answer.SignalWait) {
	*open = slices.DeleteFunc(*open, func(w answer.SignalWait) bool {
		if slices.Contains(e.AwaitsSignals, w.Name) {
			return false
		}
		w.Until = e.Time.Std()
		ended = append(ended, w)
		return true
	})
	for _, name := range e.AwaitsSignals {
		if open.find(name) < 0 {
			*open = append(*open, answer.SignalWait{Name: name, Since: e.Time.Std(), After: uint64(steps)})
		}
	}
	return ended
}
