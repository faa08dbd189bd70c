package worker

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

// A node of a cluster sees only its own attempts. If the process ends, each node blames the attempt
// that seemed to run alone. So the worker lets blamed attempts of all nodes take turns.

// trialMax bounds the time for which one trial keeps the next from starting. The gate of a server
// has the same bound.
const trialMax = 10 * time.Second

// Trial implements session.Handler.
func (w *Worker) Trial(a remote.Attempt) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Contains(w.trials, a) {
		w.trials = append(w.trials, a)
	}
	if w.trials[0] == a {
		w.startTrial()
	}
}

// startTrial lets the server assign the first attempt that waits. It is called with mu held.
func (w *Worker) startTrial() {
	a := w.trials[0]
	_ = w.SendFrame(a.Token, session.FrameTrial, &a) // the server asks again after a break
	time.AfterFunc(trialMax, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.endTrial(a)
	})
}

// endTrial starts the next trial, if an attempt is on trial. It is called with mu held.
func (w *Worker) endTrial(a remote.Attempt) {
	if len(w.trials) == 0 || w.trials[0] != a {
		return
	}
	if w.trials = w.trials[1:]; len(w.trials) > 0 {
		w.startTrial()
	}
}
