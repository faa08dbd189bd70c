package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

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
	if f.values.Has("before") {
		return f.readBackwards()
	}
	wait, err := f.waitOf(f.values)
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

// readBackwards returns a page with the newest entry first.
func (f *feedRequest) readBackwards() (any, *msg.Error) {
	before := f.values.Get("before")
	if f.values.Has("after") || f.values.Has("wait") {
		return nil, queryError("before", before, "want neither after nor wait with it")
	}
	var page feed.Page
	query, _ := json.Marshal(feed.Query{Before: before, Limit: f.asked.Limit}) // it has a JSON form
	if err := f.callInto(&page, query); err != nil {
		return nil, err
	}
	return entryPage{Entries: page.Entries, After: page.After, Next: page.Next, More: page.More}, nil
}

// feedStream is the state of a listener.
type feedStream struct {
	*feedRequest
	status int    // 0 before the answer has begun
	woken  wakeUp // nil: it does not wait
	end    func(replied bool)

	fromEnd bool // the reader has asked for feed.End, so it does not know its position
}

// streamFeed serves GET …?watch[&after=]. Its own goroutine only waits.
func streamFeed(c call) (any, *msg.Error) {
	s := &feedStream{feedRequest: &feedRequest{call: c}}
	keepAlive := time.NewTicker(keepAliveEvery)
	defer keepAlive.Stop()
	defer s.endWait(false)
	for open := aside(s.begin); open; {
		select {
		case <-keepAlive.C:
			open = aside(func() bool { return writeEvents(s.w, unchanged) })
		case <-s.r.Context().Done():
			open = false
		case err := <-s.woken:
			s.endWait(true)
			open = aside(func() bool { return s.catchUp(err) })
		}
	}
	return written(s.status), nil
}

// aside calls a function in another goroutine, because deep calls would double the stack that an idle listener
// keeps. It passes on a panic, which may be that of an application's http.ResponseWriter.
func aside(f func() bool) (result bool) {
	done := make(chan any, 1)
	go func() {
		defer func() { done <- recover() }()
		result = f()
	}()
	if value := <-done; value != nil {
		panic(value)
	}
	return result
}

func (s *feedStream) endWait(replied bool) {
	if s.woken != nil {
		s.woken = nil
		s.end(replied)
	}
}

func (s *feedStream) begin() bool {
	if err := s.open(feed.HandlerRead); err != nil {
		return s.catchUp(err)
	}
	known := []string{"watch", "after", lastEventParameter}
	err := s.checkQuery(known, known)
	if text := s.values.Get("watch"); text != "" && text != "true" && text != "1" {
		err = queryError("watch", text, "want ?watch without a value")
	}
	s.asked.After = cmp.Or(lastEventID(s.r, s.values), s.values.Get("after"))
	s.fromEnd = s.asked.After == feed.End
	return s.catchUp(err)
}

// catchUp writes all pages and begins the wait, or writes an error. It reports whether the stream continues.
func (s *feedStream) catchUp(err *msg.Error) bool {
	for err == nil {
		var page feed.Page
		page, err = s.nextPage()
		switch {
		case err != nil:
		case !s.write(s.eventsOf(&page)):
			return false
		case !page.More:
			s.woken, s.end = s.listen(page.Version)
			return true
		}
	}

	// A stream that has begun can report the error only as a comment. A browser's EventSource also gets one,
	// because it would never connect again after an error status.
	if s.status != 0 || (err.Retryable() && s.isEventSource()) {
		s.write(fmt.Appendf(nil, ": %q\n", err.Error()))
	} else {
		s.status = writeError(s.w, err)
	}
	return false
}

func (s *feedStream) write(events []byte) bool {
	if s.status == 0 {
		s.status = http.StatusOK
		beginEvents(s.w)
	}
	return len(events) == 0 || writeEvents(s.w, events)
}

func (s *feedStream) eventsOf(page *feed.Page) (events []byte) {
	if page.Reset { // a client must not get this position without the reset
		events = fmt.Appendf(nil, "event: reset\nid: %s\ndata: {}\n\n", page.After)
	} else if s.status == 0 && s.fromEnd { // scripts see only events with data, and need the position to reconnect
		events = fmt.Appendf(nil, "event: start\nid: %s\ndata: {}\n\n", page.After)
	} else if s.status == 0 {
		events = fmt.Appendf(nil, "id: %s\n\n", page.After)
	}
	for _, e := range page.Entries {
		events = fmt.Appendf(events, "id: %s\ndata: %s\n\n", e.ID, e.Value) // a page is compact JSON, without line ends
	}
	return events
}
