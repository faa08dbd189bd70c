package attempt

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// backlog has the checked frames that are in no batch yet.
type backlog struct {
	entries []entry
	bytes   int
	awaited bool // the service probably waits for the answer to one
}

type entry struct {
	frames.Frame
	sort invoke.Sort // of the target of a call or send
}

func (l *backlog) add(e entry) { l.entries, l.bytes = append(l.entries, e), l.bytes+len(e.Body) }

func (l *backlog) isFull() bool {
	return len(l.entries) >= invoke.BatchFramesMax || l.bytes >= invoke.BatchBytesMax
}

// take removes as many frames as fit a batch, and at least one.
func (l *backlog) take() *invoke.Batch {
	b, bytes := new(invoke.Batch), 0
	for i, e := range l.entries {
		if i > 0 && e.Type != frames.TypeEnd && (i >= invoke.BatchFramesMax || bytes+len(e.Body) > invoke.BatchBytesMax) {
			break
		}
		b.Frames, bytes = append(b.Frames, e.Frame), bytes+len(e.Body)
		if e.sort != 0 {
			b.Sorts = append(b.Sorts, byte(e.sort))
		}
	}
	*l = backlog{entries: slices.Delete(l.entries, 0, len(b.Frames)), bytes: l.bytes - bytes}
	return b
}

// receive takes a frame of the service.
func (x *exchange) receive(f arrival) (err error) {
	x.finished = isLast(f.Type)
	switch f.Type {
	case frames.TypeAwaitingOn:
		// These frames do not count as a sign of life, because nothing bounds their number.
	case frames.TypeError:
		report, err := frames.DecodeError(f.Body)
		if err != nil {
			return failf("read the error of the service: %v", err)
		}
		return &failure{*report}
	default:
		err = x.accept(f.Frame)
		x.heard = time.Now()
		x.wanted = nil
		x.silence.Reset(quietDelay)
	}

	x.due = x.due || (x.backlog.awaited && !f.more)
	return err
}

// accept checks a frame, and adds it to the backlog.
func (x *exchange) accept(f frames.Frame) error {
	c, err := x.cursor.Check(f)
	if err != nil {
		return failf("%v", err)
	}

	e := entry{Frame: f}
	switch f.Type {
	case frames.TypeOutput:
		x.output = new(f)
		return nil
	case frames.TypeEnd: // Check has seen the output
		x.backlog.add(entry{Frame: *x.output})
		e.Body = nil
	case frames.TypeSuspension:
		if _, all := x.stream.request.take(nil); !all {
			return failf("the service broke the protocol: it suspended before the end of the request")
		}
	case frames.TypeCall, frames.TypeSend:
		if e.sort, err = x.sortOf(c.Service, c.Handler); err != nil {
			return err
		}
		if e.sort.IsGo() && c.Scope != "" {
			return failf("the Go kind %s has no scopes: remove the scope %s", c.Service, c.Scope)
		}
	case frames.TypeRun, frames.TypeEagerState, frames.TypeEagerStateKeys:
		// These frames have no effect, so they can wait for the next batch.
		x.backlog.add(e)
		return nil
	}

	x.backlog.add(e)
	x.backlog.awaited = x.backlog.awaited || c.Completion != 0
	if x.delay == nil && !x.finished {
		x.delay = time.After(batchDelay)
	}
	return nil
}

// sortOf finds the target of a call or send.
func (a *attempt) sortOf(service, handler string) (invoke.Sort, error) {
	for i := range a.client.config.Kinds {
		if k := &a.client.config.Kinds[i]; k.Name == service && !k.Foreign && !k.IsClosed() {
			return goSort(k, handler)
		}
	}
	_, h, err := a.find("", service, handler)
	if err != nil {
		return 0, err
	}
	return h.Sort, nil
}

func goSort(k *msg.Kind, handler string) (invoke.Sort, error) {
	for _, h := range k.Handlers {
		switch {
		case h.Name != handler && !slices.Contains(h.Aliases, handler), strings.HasPrefix(handler, `\`):
		case h.Mode == msg.ModeUpdate && k.Form == msg.FormMachine:
			return invoke.SortGoMessage, nil
		case h.Mode == msg.ModeUpdate, h.Mode == msg.ModeRead, h.Mode == msg.ModeQuery:
			return invoke.SortGoCall, nil
		case h.Mode == msg.ModeWorkflow && k.Form == msg.FormWorkflow:
			return invoke.SortGoWorkflow, nil
		case h.Mode == msg.ModeSignal && !h.Replies:
			return invoke.SortGoSignal, nil
		}
	}
	return 0, failf("the Go kind %s has no handler %.80q that a service can call", k.Name, handler)
}
