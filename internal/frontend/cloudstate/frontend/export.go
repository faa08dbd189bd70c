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

// This file finds the event logs that have sinks (docs/adr/0070). It names their exports in the commits that pass, and
// then lists their entities for the older events. Each node does both, so none misses the commits that it has passed.

const (
	watchPause = time.Second // between two reads of the directory, and while a topic is busy
	// The pauses between the lists of a log. A later one finds the commits that were on their way during the first.
	listFirst = 10 * time.Second
	listMax   = time.Hour
	listKeys  = 100 // of a page; the topic is asked for room before each
)

type exports struct {
	do      connect.DoorFunc
	logger  *slog.Logger
	running sync.WaitGroup
	current atomic.Pointer[map[string]*export] // by the prefix of the keys of a log; may be nil
}

// export is the export of one log.
type export struct {
	id, topic, prefix string
	end               context.CancelFunc
}

// headers returns the headers that a commit of an entity needs.
func (x *exports) headers(of msg.Ref) []msg.Header {
	if all := x.current.Load(); all != nil && of.Kind == cloudstate.KindEventSourced {
		_, id := cloudstate.SplitKey(of.Key)
		if e := (*all)[of.Key[:len(of.Key)-len(id)]]; e != nil {
			return []msg.Header{cloudstate.ExportHeader(e.id)}
		}
	}
	return nil
}

// watch follows the directory until its context ends. Without an answer it keeps what it knows.
func (x *exports) watch(ctx context.Context) {
	known := map[string]*export{}
	for again := true; again; again = retry.Sleep(ctx, watchPause) {
		asking, cancel := context.WithTimeout(ctx, pageTimeout)
		next, ok := x.find(asking, known)
		if cancel(); !ok || maps.Equal(next, known) {
			continue
		}
		x.current.Store(&next)
		for prefix, e := range known {
			if next[prefix] != e {
				e.end()
			}
		}
		for prefix, e := range next {
			if known[prefix] != e {
				listing, end := context.WithCancel(ctx)
				e.end = end
				x.running.Go(func() { x.keepListing(listing, e) })
			}
		}
		known = next
	}
}

// find returns the present exports. Those that are known stay the same.
func (x *exports) find(ctx context.Context, known map[string]*export) (next map[string]*export, ok bool) {
	names, err := connect.Operator{Door: x.do}.ExportedLogs(ctx)
	next = map[string]*export{}
	for _, name := range names {
		app, log, _ := strings.Cut(strings.TrimPrefix(name, "events/"), "/")
		prefix := cloudstate.EntityRef(cloudstate.KindEventSourced, app, log, "").Key
		var s topic.ExportStatus
		switch e, err := known[prefix], x.call(ctx, topic.Ref(name), topic.HandlerExportShow, &topic.Batch{}, &s); {
		case e != nil && (err != nil || e.id == s.ID):
			next[prefix] = e
		case s.ID != "":
			next[prefix] = &export{id: s.ID, topic: name, prefix: prefix}
		}
	}
	return next, err == nil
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
			x.logger.Warn("older events of a log have not reached its sinks: trying again", "log", e.topic, "error", err)
			pause = listFirst
		case first && !found:
			x.logger.Warn("a sink's event log has no entities yet: check its application and persistence id", "log", e.topic)
		}
		if first = false; !retry.Sleep(ctx, pause) {
			return
		}
	}
}

// list lets the export follow each entity of its log. It reports whether there is one. An entity that does not
// answer keeps no other waiting for long.
func (x *exports) list(ctx context.Context, e *export) (found bool, failure error) {
	for keys := []string{e.prefix}; len(keys) > 0; { // an id may be empty
		if err := x.awaitRoom(ctx, e); err != nil {
			return found, err
		}
		for _, key := range keys {
			if !strings.HasPrefix(key, e.prefix) || ctx.Err() != nil {
				return found, failure
			}
			exists, err := x.follow(ctx, e, msg.Ref{Kind: cloudstate.KindEventSourced, Key: key})
			if found = found || exists; err != nil {
				failure = err
			}
		}
		reply := x.do(ctx, &msg.Request{Operation: msg.OperationList, Target: msg.Ref{Kind: cloudstate.KindEventSourced}, After: keys[len(keys)-1], Limit: listKeys})
		if keys = reply.Keys; reply.Err != nil {
			return found, reply.Err
		}
	}
	return found, failure
}

// awaitRoom waits while the topic is busy, so that old events leave room for new ones.
func (x *exports) awaitRoom(ctx context.Context, e *export) error {
	for {
		var s topic.ExportStatus
		if err := x.call(ctx, topic.Ref(e.topic), topic.HandlerExportShow, &topic.Batch{}, &s); err != nil || !s.Busy {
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
	if err = x.call(ctx, of, cloudstate.HandlerUnfollowed, &c, &page); err == nil && page.After < page.Sequence {
		err = x.call(ctx, of, cloudstate.HandlerFollow, &c, new(cloudstate.Receipt))
	}
	return page.Sequence > 0, err
}
