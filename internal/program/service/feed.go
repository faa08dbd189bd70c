package service

import (
	"cmp"
	"context"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/plain"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/feed"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// This file gives the feeds and streams of the code to package feed, which runs them.

// Defaults and bounds of the options of a feed.
const (
	feedKeepDefault = 1000
	feedKeepMax     = feed.KeepMax
	feedForDefault  = 7 * 24 * time.Hour
)

// The nouns of feeds, for package holdfast.
type (
	// FeedPage is the reply to a read.
	FeedPage = feed.Page
	// FeedEntry is an entry of a page.
	FeedEntry = feed.Entry
)

// Feed is a bound feed.
type Feed struct {
	Name, At         string
	Value            *shape.Shape // nil: no constructor has made the handle
	Keep             int
	For, GiveUpAfter time.Duration
	Drops            []string
	Stream           bool // Value is the type of a piece
}

// AddTo implements Part.
func (f *Feed) AddTo(a *App) { a.feeds = appendNew(a.feeds, f) }

func (v *validation) checkFeeds() {
	first := map[string]string{}
	for _, f := range v.app.feeds {
		switch err := msg.ValidName(f.Name); {
		case err != nil:
			v.mistake(f.At, "feed %q: %s; declare it with NewFeed or NewStream", f.Name, messageOf(err))
			continue
		case first[f.Name] != "":
			v.mistake(f.At, "feed %s is bound twice, first at %s", f.Name, first[f.Name])
		case v.kinds[feed.KindPrefix[1:]+f.Name] != nil:
			v.mistake(f.At, "feed %s: operators name it feed-%[1]s, which is also a kind; choose another name", f.Name)
		}
		first[f.Name] = f.At
		if f.Keep < 0 || f.Keep > feedKeepMax {
			v.mistake(f.At, "feed %s: Keep is %d; it is at most %d, and 0 is the default", f.Name, f.Keep, feedKeepMax)
		}
		if min(f.For, f.GiveUpAfter) < 0 || max(f.For, f.GiveUpAfter) > schedule.DelayMax {
			v.mistake(f.At, "feed %s: For is %v and GiveUpAfter %v; each is from 0, the default, to a hundred years", f.Name, f.For, f.GiveUpAfter)
		}
		v.checkShapes(f.At, "feed "+f.Name, f.Value, &shape.Shape{Void: true})
	}
}

func (p *Program) addFeeds(a *App) {
	var list []feed.Feed
	for _, f := range a.feeds {
		keep := cmp.Or(f.Keep, feedKeepDefault)
		if f.Stream {
			keep = cmp.Or(f.Keep, streamKeepDefault)
		}
		list = append(list, feed.Feed{Name: f.Name, Keep: uint64(keep), For: cmp.Or(f.For, feedForDefault), GiveUpAfter: f.GiveUpAfter, Stream: f.Stream})
		p.inputs[[2]string{feed.KindPrefix + f.Name, feed.HandlerAppend}] = shape.NewInput("feed "+f.Name, f.Value)
	}
	p.feeds = feed.New(list)
	if len(list) > 0 {
		d, more := &p.description, p.feeds.Describe()
		d.Kinds, d.Views, d.Activities = append(d.Kinds, more.Kinds...), append(d.Views, more.Views...), append(d.Activities, more.Activities...)
	}
}

// Feeds returns the part of the program that runs the feeds. It allows no URL until a server configures it.
func (p *Program) Feeds() *feed.Program { return p.feeds }

func isFeed(kind string) bool { return strings.HasPrefix(kind, feed.KindPrefix) }

// feedInput returns the type of the values in the kind of a bound feed, or nil.
func (p *Program) feedInput(kind string) *shape.Input {
	return p.inputs[[2]string{kind, feed.HandlerAppend}]
}

// checkEntry returns an error for a value that no feed takes.
func checkEntry(value []byte) *msg.Error {
	if len(value) > feed.ValueBytesMax {
		return msg.Errorf(msg.CodePayloadTooLarge, "the value has %d bytes: a feed takes at most %d", len(value), feed.ValueBytesMax)
	}
	return nil
}

// refuseEntry is refuse for an append or a write. The handlers store any values, so the check is never skipped.
func (p *Program) refuseEntry(r *msg.Request) *msg.Error {
	if err := p.refuseByForm(r.Target.Kind, r.Handler); err != nil {
		return err
	}
	if len(r.Payload.Body) == 0 || !shape.IsJSON(r.Payload.ContentType) {
		return msg.Invalid("the entry has no value in JSON: send one as application/json")
	}
	exact := (r.Exact || p.exact) && r.Handler == feed.HandlerAppend // a write has more members than its piece
	return cmp.Or(checkEntry(r.Payload.Body), p.feedInput(r.Target.Kind).Refuse(r.Payload, exact))
}

// appending is outgoing for an append.
func appending(r *client.Request) (msg.Outgoing, error) {
	if err := checkEntry(r.Body); err != nil {
		return msg.Outgoing{}, err
	}
	return msg.Outgoing{Target: feed.Ref(r.Kind, r.Key), Handler: feed.HandlerAppend, Payload: msg.Payload{Body: r.Body}}, client.CheckKey(r.Key)
}

func unboundFeed(t *msg.Turn, kind string) *msg.Outcome {
	return &msg.Outcome{Run: t.Run, Fault: "feed " + kind[len(feed.KindPrefix):] + " is not bound: add the result of its Options to the app"}
}

// checkAppends returns the outcome, or a failure if it appends to a feed that is not bound, or to a stream.
func (p *Program) checkAppends(t *msg.Turn, o *msg.Outcome) *msg.Outcome {
	for n := range o.Sends {
		// The test of one handler has an app without name and feeds.
		if kind := o.Sends[n].Target.Kind; isFeed(kind) && p.feedInput(kind) == nil && p.description.App != "" {
			failed := unboundFeed(t, kind)
			if t.Mode != msg.ModeWorkflow { // a caller would wait for the next deployment
				failed.Fault, failed.Err = "", msg.Invalid("%s", failed.Fault)
			}
			return failed
		}
		if kind := o.Sends[n].Target.Kind; isFeed(kind) && p.feeds.IsStream(kind) {
			return appendedToStream(t, p.refuseByForm(kind, feed.HandlerAppend))
		}
	}
	return o
}

// Streams: the additions that make a feed a stream.

const (
	// streamKeepDefault is about eight minutes of one writer.
	streamKeepDefault = 10_000

	// StreamValueBytesMax bounds the JSON of a value.
	StreamValueBytesMax = feed.WriteBytesMax

	// streamTextBytes of any text fit into a value, even if each byte needs the longest escape.
	streamTextBytes = (StreamValueBytesMax - len(`""`)) / len(`\u0000`)
)

// StreamWriter is the writer of a part, for package holdfast.
type StreamWriter = feed.Writer

// OpenStream begins the part of the attempt that runs in ctx. Send gets each write; conn is the connection that it uses.
func OpenStream(ctx context.Context, stream, key string, conn client.Conn, send func(write []byte) error) *StreamWriter {
	a := attempt.Of(ctx)
	simulation, _ := conn.(feed.Simulation)
	opened := msg.Opened{Key: feed.Ref(stream, key), Writer: program.NewID(ctx)}
	w := feed.OpenWriter(ctx, feed.WriterConfig{
		Part: a.ID(), Writer: opened.Writer, Attempt: uint64(a.Number), Activity: attempt.Opening(ctx), Send: send, Simulation: simulation,
	})
	attempt.NoteStream(ctx, opened, w)
	return w
}

// SplitStreamText cuts valid UTF-8 between its characters, and returns the JSON of values that a stream takes.
func SplitStreamText(text string) (values [][]byte) {
	for text != "" {
		end := min(len(text), streamTextBytes)
		for end < len(text) && !utf8.RuneStart(text[end]) {
			end--
		}
		values = append(values, plain.AppendString(nil, text[:end]))
		text = text[end:]
	}
	return values
}

// refuseByForm returns an error for an append to a stream, and for a write to another feed.
func (p *Program) refuseByForm(kind, handler string) *msg.Error {
	switch name, stream := kind[len(feed.KindPrefix):], p.feeds.IsStream(kind); {
	case stream && handler == feed.HandlerAppend:
		return msg.Invalid("feed %s is a stream: write to it in an activity, with Stream.Open", name)
	case !stream && handler == feed.HandlerWrite:
		return msg.Invalid("feed %s is no stream: declare it with NewStream, or append to it", name)
	}
	return nil
}

// appendedToStream fails a turn that appends to a stream. A run is parked until its code is corrected.
func appendedToStream(t *msg.Turn, err *msg.Error) *msg.Outcome {
	if t.Mode == msg.ModeWorkflow {
		return &msg.Outcome{Run: t.Run, Fault: err.Message}
	}
	return &msg.Outcome{Run: t.Run, Err: err}
}
