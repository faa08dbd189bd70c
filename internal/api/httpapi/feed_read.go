package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/feed"
)

// ListenDoor is a Door at which an idle listener needs no goroutine.
type ListenDoor interface {
	// Listen sends a watch of a hidden kind. The first reply to the waiter counts, and the caller calls end once.
	// If end is nil, the request needs Door.Do.
	Listen(r *msg.Request, w msg.Waiter) (end func(replied bool))
}

// wakeUp receives the error of the first reply to a watch.
type wakeUp chan *msg.Error

// Answer implements msg.Waiter.
func (w wakeUp) Answer(r msg.Reply) {
	select {
	case w <- r.Err:
	default:
	}
}

// listen begins the wait for another version of the key; see ListenDoor.
func (f *feedRequest) listen(version msg.Index) (wakeUp, func(replied bool)) {
	woken := make(wakeUp, 1)
	r := &msg.Request{Operation: msg.OperationWatch, Target: msg.Ref{Kind: f.asked.Kind, Key: f.asked.Key}, Version: version, Hidden: true, Wait: true, Bare: true}
	if f.listens != nil {
		if end := f.listens.Listen(r, woken); end != nil {
			return woken, end
		}
	}
	ctx, cancel := context.WithCancel(f.r.Context())
	go func() { woken.Answer(f.door.Do(ctx, r)) }()
	return woken, func(bool) { cancel() }
}

// nextPage reads a page, and moves the position of the request to its end.
func (f *feedRequest) nextPage() (page feed.Page, err *msg.Error) {
	query, _ := json.Marshal(feed.Query{After: f.asked.After, Limit: f.asked.Limit}) // it has a JSON form
	err = f.callInto(&page, query)
	f.asked.After, f.asked.Deadline = page.Next, time.Time{}
	return page, err
}

// entryPage is a feed.Page without its version.
type entryPage struct {
	Entries []feed.Entry `json:"entries"`
	After   string       `json:"after"`
	Next    string       `json:"next"`
	Reset   bool         `json:"reset"`
	More    bool         `json:"more"`
}

// read returns a page. With ?wait= it waits for one that has an entry or a reset.
func (f *feedRequest) read() (any, *msg.Error) {
	wait, err := f.waitOf(f.r.URL.Query())
	if err != nil {
		return nil, err
	}
	if !f.asked.Deadline.IsZero() {
		wait = min(wait, f.asked.Deadline.Sub(f.now()))
	}
	waiting, cancel := context.WithTimeout(f.r.Context(), wait)
	defer cancel()
	for err == nil {
		page, failed := f.nextPage()
		if failed != nil || len(page.Entries) > 0 || page.Reset || waiting.Err() != nil {
			return entryPage{page.Entries, page.After, page.Next, page.Reset, page.More}, failed
		}
		woken, end := f.listen(page.Version)
		select {
		case err = <-woken:
			end(true)
		case <-waiting.Done():
			end(false)
		}
	}
	return nil, err
}

// feedStream is the state of a listener.
type feedStream struct {
	*feedRequest
	placed bool   // the events so far have a position
	woken  wakeUp // nil: further entries are there
	end    func(replied bool)
}

// stream serves GET …?watch[&after=].
func (f *feedRequest) stream() int {
	values, err := parametersWithEmpty(f.r, []string{"watch", "after"}, []string{"watch", "after"})
	if text := values.Get("watch"); text != "" && text != "true" && text != "1" {
		err = queryError("watch", text, "want ?watch without a value")
	}
	if err != nil {
		return writeError(f.w, err)
	}
	f.asked.After = cmp.Or(f.r.Header.Get("Last-Event-ID"), values.Get("after"))
	s := &feedStream{feedRequest: f}
	defer s.endWait(false)
	events, err := s.fetch()
	if err != nil && (!err.Retryable() || !isEventSource(f.r)) { // see Handler.watch
		return writeError(f.w, err)
	}
	beginEvents(f.w)
	keepAlive := time.NewTicker(keepAliveEvery)
	defer keepAlive.Stop()
	for err == nil && (len(events) == 0 || writeEvents(f.w, events)) {
		events, err = s.next(keepAlive.C)
	}
	if err != nil {
		writeEvents(f.w, fmt.Appendf(nil, ": %q\n", cmp.Or(access.PassOf(f.w).Ended(), err).Error())) // the client connects again
	}
	return http.StatusOK
}

// next waits for events or a keep-alive.
func (s *feedStream) next(keepAlive <-chan time.Time) ([]byte, *msg.Error) {
	if s.woken != nil {
		select {
		case <-keepAlive:
			return unchanged, nil
		case <-s.r.Context().Done():
			return nil, msg.Errorf(msg.CodeCancelled, "the request has ended")
		case err := <-s.woken:
			s.endWait(true)
			if err != nil {
				return nil, err
			}
		}
	}
	return s.fetch()
}

func (s *feedStream) endWait(replied bool) {
	if s.woken != nil {
		s.woken = nil
		s.end(replied)
	}
}

// fetch returns the events of the next page, and begins the wait after the last page. Another goroutine does that,
// because the deep calls would enlarge the stack that an idle listener keeps.
func (s *feedStream) fetch() (events []byte, err *msg.Error) {
	var done sync.WaitGroup
	done.Go(func() {
		var page feed.Page
		switch page, err = s.nextPage(); {
		case err != nil:
			return
		case page.Reset: // a client must not get this position without the reset
			events = fmt.Appendf(nil, "event: reset\nid: %s\ndata: {}\n\n", page.After)
		case !s.placed:
			events = fmt.Appendf(nil, "id: %s\n\n", page.After)
		}
		s.placed = true
		for _, e := range page.Entries {
			events = fmt.Appendf(events, "id: %s\ndata: %s\n\n", e.ID, e.Value) // a page is compact JSON, without line ends
		}
		if !page.More {
			s.woken, s.end = s.listen(page.Version)
		}
	})
	done.Wait()
	return events, err
}
