package frontend

import (
	"context"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file finds the event logs that have sinks (docs/design/cloudstate.md#exports-of-an-event-log) or sources. It names their
// exports in the commits that pass, and then lists their entities for the older events. Each node does both, so none misses
// the commits that it has passed.

const (
	watchPause = time.Second // between two reads of the directory, and while a topic or a source is busy
	// The pauses between the lists of a log. A later one finds the commits that were on their way during the first.
	listFirst = 10 * time.Second
	listMax   = time.Hour
	listKeys  = 100 // of a page; the topic is asked for room before each
)

type exports struct {
	do      connect.DoorFunc
	logger  *slog.Logger
	running sync.WaitGroup
	current atomic.Pointer[map[string][]msg.Header] // by the prefix of the keys of a log; may be nil
}

// export is an export of one log.
type export struct {
	receiver
	id  string
	end context.CancelFunc
}

// receiver is the topic of a log, or one of its sources.
type receiver struct {
	topic  string // events/APP/PERSISTENCE-ID
	source string // empty: the topic receives
}

// prefix returns the beginning of the keys of the log.
func (r receiver) prefix() string {
	app, log, _ := strings.Cut(strings.TrimPrefix(r.topic, "events/"), "/")
	return cloudstate.EntityRef(cloudstate.KindEventSourced, app, log, "").Key
}

// headers returns the headers that a commit of an entity needs.
func (x *exports) headers(of msg.Ref) []msg.Header {
	if all := x.current.Load(); all != nil && of.Kind == cloudstate.KindEventSourced {
		_, id := cloudstate.SplitKey(of.Key)
		return (*all)[of.Key[:len(of.Key)-len(id)]]
	}
	return nil
}

// watch follows the directory until its context ends. Without an answer it keeps what it knows.
func (x *exports) watch(ctx context.Context) {
	known := map[receiver]*export{}
	for again := true; again; again = retry.Sleep(ctx, watchPause) {
		asking, cancel := context.WithTimeout(ctx, pageTimeout)
		next, ok := x.find(asking, known)
		cancel()
		if !ok || maps.Equal(next, known) {
			continue
		}

		headers := map[string][]msg.Header{}
		for _, e := range next {
			headers[e.prefix()] = append(headers[e.prefix()], cloudstate.ExportHeader(e.id))
		}
		x.current.Store(&headers)

		// End the listings of the exports that are gone or replaced, and begin those of the new ones.
		for to, e := range known {
			if next[to] != e {
				e.end()
			}
		}
		for to, e := range next {
			if known[to] != e {
				listing, end := context.WithCancel(ctx)
				e.end = end
				x.running.Go(func() { x.keepListing(listing, e) })
			}
		}
		known = next
	}
}

// find returns the present exports. Those that are known stay the same.
func (x *exports) find(ctx context.Context, known map[receiver]*export) (next map[receiver]*export, ok bool) {
	operator := connect.Operator{Door: x.do}
	if !operator.IsUsed(ctx) {
		return nil, false
	}

	names, ofSinks := operator.ExportedLogs(ctx)
	sources, ofSources := operator.LogSources(ctx)
	var all []receiver
	for _, name := range names {
		all = append(all, receiver{topic: name})
	}
	for name, from := range sources {
		all = append(all, receiver{from, name})
	}

	next = map[receiver]*export{}
	for _, to := range all {
		switch s, err := x.status(ctx, to); {
		case known[to] != nil && (err != nil || known[to].id == s.ID):
			// A known export stays as it is unless the directory has answered with another id.
			next[to] = known[to]
		case s.ID != "":
			next[to] = &export{receiver: to, id: s.ID}
		}
	}
	return next, ofSinks == nil && ofSources == nil
}

func (x *exports) status(ctx context.Context, of receiver) (s topic.ExportStatus, err error) {
	if of.source == "" {
		err = x.call(ctx, topic.Ref(of.topic), topic.HandlerExportShow, &topic.Batch{}, &s)
		return s, err
	}
	return connect.Operator{Door: x.do}.LogExport(ctx, of.source, of.topic)
}

func (x *exports) call(ctx context.Context, to msg.Ref, handler string, input, output codec.Noun) error {
	reply := x.do(ctx, &msg.Request{Operation: msg.OperationCall, Target: to, Handler: handler, Payload: msg.Payload{ContentType: codec.ContentType, Body: codec.Append(nil, input)}})
	if reply.Err != nil {
		return reply.Err
	}
	return codec.Decode("output", reply.Payload.Body, output)
}

func (x *exports) keepListing(ctx context.Context, e *export) {
	for pause, first := listFirst, true; ; pause = min(2*pause, listMax) {
		switch found, err := x.list(ctx, e); {
		case ctx.Err() != nil:
		case err != nil:
			x.logger.Warn("older events of a log have not reached its sinks or a source: trying again", "log", e.topic, "source", e.source, "error", err)
			pause = listFirst
		case first && !found:
			x.logger.Warn("the event log of a sink or a source has no entities yet: check its application and persistence id", "log", e.topic)
		}
		first = false
		if !retry.Sleep(ctx, pause) {
			return
		}
	}
}

// list lets the export follow each entity of its log. It reports whether there is one. An entity that does not
// answer keeps no other waiting for long.
func (x *exports) list(ctx context.Context, e *export) (found bool, failure error) {
	prefix := e.prefix()
	for keys := []string{prefix}; len(keys) > 0; { // an id may be empty
		if err := x.awaitRoom(ctx, e); err != nil {
			return found, err
		}

		for _, key := range keys {
			if !strings.HasPrefix(key, prefix) || ctx.Err() != nil {
				return found, failure
			}
			exists, err := x.follow(ctx, e, msg.Ref{Kind: cloudstate.KindEventSourced, Key: key})
			found = found || exists
			if err != nil {
				failure = err
			}
		}

		reply := x.do(ctx, &msg.Request{Operation: msg.OperationList, Target: msg.Ref{Kind: cloudstate.KindEventSourced}, After: keys[len(keys)-1], Limit: listKeys})
		keys = reply.Keys
		if reply.Err != nil {
			return found, reply.Err
		}
	}
	return found, failure
}

// awaitRoom waits while the receiver is busy, so that old events leave room for new ones.
func (x *exports) awaitRoom(ctx context.Context, e *export) error {
	for {
		if s, err := x.status(ctx, e.receiver); err != nil || !s.Busy {
			return err
		}
		if !retry.Sleep(ctx, watchPause) {
			return ctx.Err()
		}
	}
}

func (x *exports) follow(ctx context.Context, e *export, of msg.Ref) (exists bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	var page cloudstate.Page
	c := cloudstate.Exporter(e.id)
	err = x.call(ctx, of, cloudstate.HandlerUnfollowed, &c, &page)
	if err == nil && page.After < page.Sequence {
		err = x.call(ctx, of, cloudstate.HandlerFollow, &c, new(cloudstate.Receipt))
	}
	return page.Sequence > 0, err
}
