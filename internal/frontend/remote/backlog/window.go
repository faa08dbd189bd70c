package backlog

import (
	"context"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

const (
	// placesMin keeps an application busy while its replies and the next commands are on their way.
	placesMin = 4
	// placesMax lets 6,400 handlers a second begin to wait, with a question after each askPause.
	placesMax = 64
	// askPause gives the last commands time to arrive before the question does.
	askPause = 10 * time.Millisecond
	// promptMax is the time within which an application answers if it has no queue worth mentioning.
	promptMax = 100 * time.Millisecond
)

// Window bounds the commands that an application has been sent, and may not have begun. A command has a place until its
// reply, or until the application has answered a later question. A Window is safe for concurrent use.
type Window struct {
	ask   func(context.Context)
	open  context.Context
	close context.CancelFunc

	mu     sync.Mutex
	places int
	taken  map[*Place]struct{}
	line   []*Place // one for each caller that waits in Enter
	asking bool     // keepAsking runs
	usual  baseline

	running int       // commands that were sent and have no reply
	replied time.Time // the time of the last reply

	round     time.Time // when the open question was asked, or last overtaken; zero: none is open
	overtaken bool      // a call has been faster than that question
}

// Place is the place of a command in a Window.
type Place struct {
	window   *Window
	admitted chan struct{}
	left     bool
}

// NewWindow returns an open Window. While commands wait, it calls ask, which makes a request that runs no code of the
// user. Ask must return when the application has answered or is gone, and soon after the end of its context.
func NewWindow(ask func(context.Context)) *Window {
	w := &Window{ask: ask, places: placesMin, taken: map[*Place]struct{}{}}
	w.open, w.close = context.WithCancel(context.Background())
	return w
}

// NewUnbounded returns an open Window in which no command waits.
func NewUnbounded() *Window {
	w := NewWindow(nil)
	w.places = math.MaxInt
	return w
}

// Close ends all waits, including later ones.
func (w *Window) Close() { w.close() }

// Enter waits until a command may be sent. It returns nil if the window has closed.
func (w *Window) Enter() *Place {
	if w.open.Err() != nil {
		return nil
	}
	p := &Place{window: w, admitted: make(chan struct{})}
	w.mu.Lock()
	if w.ask != nil && !w.asking && w.usual.value() == 0 {
		// A new backlog may have slower commands, and a prompt application soon gives the places back.
		w.places = placesMin
	}
	w.line = append(w.line, p)
	w.admit()
	if len(w.line) > 0 && !w.asking {
		w.asking = true
		go w.keepAsking()
	}
	w.mu.Unlock()
	select {
	case <-p.admitted:
		return p
	case <-w.open.Done():
		return nil
	}
}

// Leave notes that the application has worked the command off. It does nothing for nil, or a second time.
func (p *Place) Leave() { p.end(true) }

// Abandon notes that no reply will come. The place stays taken until the application has answered a question.
func (p *Place) Abandon() { p.end(false) }

func (p *Place) end(frees bool) {
	if p == nil {
		return
	}
	w := p.window
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.left {
		return
	}
	p.left = true
	w.running--
	w.replied = time.Now()
	if frees || w.ask == nil { // An unbounded window asks no question that would free the place.
		delete(w.taken, p)
		w.admit()
	}
}

// admit fills the free places. It is called with mu held.
func (w *Window) admit() {
	for len(w.line) > 0 && len(w.taken) < w.places && w.usual.pause == 0 && w.open.Err() == nil {
		w.taken[w.line[0]] = struct{}{}
		w.running++
		close(w.line[0].admitted)
		w.line = w.line[1:]
	}
}

// keepAsking frees places until no command waits.
func (w *Window) keepAsking() {
	for {
		w.mu.Lock()
		earlier := maps.Clone(w.taken)
		w.mu.Unlock()
		if !retry.Sleep(w.open, askPause) || !w.openQuestion() {
			return
		}
		asked := time.Now()
		w.ask(w.open)
		w.answered(earlier, time.Since(asked))
	}
}

// openQuestion reports false if the backlog has ended.
func (w *Window) openQuestion() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.asking = len(w.line) > 0
	if w.asking {
		w.round = time.Now()
	} else {
		w.usual.resume()
	}
	return w.asking
}

// answered frees the places of the commands that came before a question.
func (w *Window) answered(earlier map[*Place]struct{}, took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p := range earlier {
		delete(w.taken, p)
	}
	if !w.overtaken {
		w.resize(took)
	}
	w.round = time.Time{}
	w.overtaken = false
	w.admit()
}

// NoteCall notes the reply to a client's call. If a slow call has overtaken the question, its time counts instead: Node
// accepts one connection in each round of its loop, so a question on a new one waits for many rounds of calls.
func (w *Window) NoteCall(sent time.Time) {
	took := time.Since(sent)
	if took <= promptMax {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.round.IsZero() || sent.Before(w.round) {
		return
	}
	if w.usual.pause > 0 && !w.usual.isOverdue() && !w.wasAlone(took) {
		return // the call may have overtaken commands, too
	}
	w.round = time.Now()
	w.overtaken = true
	w.resize(took)
	w.admit()
}

// IsCrowded reports whether a backlog has lately found the application slow for other reasons.
func (w *Window) IsCrowded() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.usual.took > 0 && time.Since(w.usual.expires) < pauseMax // also during the next measurement
}

// wasAlone reports whether the application has had no command for a time.
func (w *Window) wasAlone(took time.Duration) bool {
	return w.running == 0 && time.Since(w.replied) >= took
}

// resize takes the time of an answer. A slow one alone is no evidence against the commands, since calls or the network
// may be its cause. So the places grow until the commands add as much delay as there is without them.
func (w *Window) resize(took time.Duration) {
	paused := w.usual.pause > 0
	w.usual.note(took, w.wasAlone(took))
	switch {
	case w.usual.pause > 0:
	case took > promptMax:
		// A command that reads before it computes shows its cost some answers later.
		most := min(w.places+placesMin, placesMax)
		w.places = min(max(int(time.Duration(2*w.places)*w.usual.value()/took), placesMin), most)
	case paused:
		w.places = placesMin
	default:
		w.places = min(2*w.places, placesMax)
	}
}
