package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/duplex"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/clientwire"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/node/shortage"
)

const (
	// beatEvery is the time between two pings, and between two looks at the owners.
	beatEvery = time.Second
	// silentBeats ends a connection on which nothing arrives, or nothing can be written: two minutes, as
	// for an answer over HTTP. A client pings four times in that time.
	silentBeats = 120
	// drainTime is the time for the last answers at a shutdown, as over HTTP.
	drainTime = time.Second
	// drainEvery is how often a shutdown looks whether all requests have their answers.
	drainEvery = 5 * time.Millisecond
)

// connection is the binary connection of a client.
type connection struct {
	*UpgraderConfig
	conn    *duplex.Conn
	upgrade *http.Request
	pass    access.Pass
	caller  string          // name; empty without a login
	values  context.Context // has the caller, and never ends
	ended   <-chan struct{} // closed after the reader has ended

	parts      chan struct{} // has an element for each unconfirmed part; nil: the client knows no parts
	partsMoved atomic.Uint64 // see partsProgress

	// Only the reader uses these.
	frame   clientwire.Request
	reads   uint64    // of conn, when the next two were set
	arrived time.Time // of the frames in the reader's buffer
	holds   bool      // the pass, after these frames have arrived

	mu       sync.Mutex
	open     atomic.Int32 // requests that have not ended; it grows only under mu
	draining bool
	waiting  clientwire.Waiting[request] // the goroutine that removes a request ends it
}

// request is a request of a connection that has not ended.
type request struct {
	connection *connection
	number     uint64
	arrived    time.Time
	cancel     context.CancelFunc // of its goroutine; nil: it has none
	route      Route              // of a call
	body       *shortage.Body
	call       ingress.Call
	reply      msg.Reply
}

// freeRequests holds empty requests. The garbage collector bounds it.
var freeRequests = sync.Pool{New: func() any { return new(request) }}

// receive handles a frame. An error ends the connection.
func (c *connection) receive(body []byte) error {
	f := &c.frame
	err := f.Decode(body)
	if err != nil && !errors.Is(err, msg.ErrUnknownField) {
		return err
	}

	if f.Kind == clientwire.KindLeave {
		c.leave(f.Number)
		return nil
	}
	if f.Kind == clientwire.KindTaken {
		c.partTaken()
		return nil
	}

	if reads := c.conn.Reads(); reads != c.reads {
		c.reads = reads
		c.arrived = time.Now()
		c.holds = c.pass.Holds()
	}

	r := freeRequests.Get().(*request)
	r.connection, r.number, r.arrived = c, f.Number, c.arrived

	var start func(*request)
	switch {
	case err != nil, !c.holds, !f.Fits():
		// Such a frame is declined below. The client then sends the request over HTTP, which
		// gives it the reason for a refusal.
	case f.Kind == clientwire.KindCall && c.prepareCall(r, f):
		start = (*request).beginCall
	case f.Kind == clientwire.KindExchange:
		start = c.prepareExchange(f)
	}
	if start == nil {
		c.decline(f.Number)
		return nil
	}

	// The reader counts the body itself, so that it takes no further frames during a measurement.
	var hasRoom bool
	if r.body, hasRoom = c.Handler.memory().AdmitBody(len(f.Payload.Body), r.route.bodyCost()); !hasRoom {
		c.refuseBody(r)
		return nil
	}
	return c.admit(r, start)
}

// admit starts a request, or declines it if the connection takes no more.
func (c *connection) admit(r *request, start func(*request)) error {
	c.mu.Lock()
	twice := c.waiting.Find(r.number) != nil
	full := c.draining || c.open.Load() >= clientwire.OpenMax
	if !twice && !full {
		c.waiting.Add(r.number, r)
		c.open.Add(1)
	}
	c.mu.Unlock()
	if twice || full {
		r.body.End()
	}
	switch {
	case twice:
		return fmt.Errorf("two open requests have the number %d", r.number)
	case full:
		c.decline(r.number)
	default:
		start(r)
	}
	return nil
}

// decline makes the client send a request over HTTP, which also has the reason for a refusal. The
// reader waits here while the client does not read.
func (c *connection) decline(number uint64) {
	c.conn.Send((&clientwire.Answer{Kind: clientwire.KindDeclined, Number: number}).Append)
}

// refuseBody answers a request for whose body there is no memory. A decline would bring the body again, over HTTP.
func (c *connection) refuseBody(r *request) {
	refusal := msg.NoMemoryForBody()
	text, _ := answer.Encode(translate.Failure(refusal)) // it has no detail
	a := clientwire.Answer{
		Kind: clientwire.KindReply, Number: r.number, Status: refusal.HTTPStatus(),
		Payload: msg.Payload{ContentType: translate.ContentTypeJSON, Body: text},
	}
	c.Handler.observe(r.route, a.Status, time.Since(r.arrived))
	c.conn.Send(a.Append)
}

// take removes a request from those that wait. It reports false if the caller has left.
func (c *connection) take(r *request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting.Find(r.number) != r {
		return false
	}
	c.waiting.Remove(r.number)
	return true
}

// end gives the place of a request to another one.
func (c *connection) end() { c.open.Add(-1) }

// leave ends the wait for a request, unless it has its answer.
func (c *connection) leave(number uint64) {
	c.mu.Lock()
	r := c.waiting.Remove(number)
	c.mu.Unlock()
	if r != nil {
		r.leave()
	}
}

// leaveAll ends all waits, after the reader has ended.
func (c *connection) leaveAll() {
	c.mu.Lock()
	left := c.waiting.RemoveAll()
	c.mu.Unlock()
	for _, r := range left {
		r.leave()
	}
}

// leave ends a request that the reader has removed from those that wait.
func (r *request) leave() {
	if r.cancel != nil {
		r.cancel() // its goroutine ends it
		return
	}
	c := r.connection
	r.body.End()
	took := time.Since(r.arrived)
	c.Door.End(c.values, &r.call, &msg.Reply{Err: ingress.ErrLeft}, took)
	c.Handler.observe(r.route, statusClientClosed, took)
	c.end()
}

// spawn serves a request in a goroutine, whose context ends when the caller leaves.
func (r *request) spawn(values context.Context, serve func(context.Context) clientwire.Answer) {
	c := r.connection
	ctx, cancel := context.WithCancel(values)
	r.cancel = cancel
	go func() {
		defer c.end()
		defer cancel()
		defer c.survive()
		a := serve(ctx)
		r.body.End()
		if c.take(r) {
			a.Kind, a.Number = clientwire.KindReply, r.number
			c.send(a)
		}
	}()
}

// survive ends the connection after a panic, as net/http does.
func (c *connection) survive() {
	if value := recover(); value != nil {
		c.Logger.Error("a request of a client has panicked", "from", c.upgrade.RemoteAddr, "panic", fmt.Sprint(value))
		c.conn.Close()
	}
}

// watch pings, sends the owners when they change, and ends the connection when it is silent or the
// server stops. It returns when the connection has ended.
func (c *connection) watch(closing, broken, ended <-chan struct{}) {
	beat := time.NewTicker(beatEvery)
	defer beat.Stop()

	var sent clientwire.Owners
	var reads, writes, parts duplex.Silence
	for {
		if _, owners := c.Owners(); !slices.Equal(owners.Groups, sent.Groups) &&
			c.conn.Post((&clientwire.Answer{Kind: clientwire.KindOwners, Owners: owners}).Append) {
			sent = owners
		}

		select {
		case <-ended:
			return
		case <-closing:
			c.drain(ended, c.isIdle)
			return
		case <-broken:
			c.drain(ended, func() bool { return true })
			return
		case <-beat.C:
		}

		c.conn.Ping()
		silence := max(reads.Beat(c.conn.Reads()), writes.Beat(c.conn.Writes()), parts.Beat(c.partsProgress()))
		if silence > silentBeats {
			c.conn.Close()
		}
	}
}

// drain declines new requests, and ends the connection when it is done or after drainTime.
func (c *connection) drain(ended <-chan struct{}, done func() bool) {
	c.mu.Lock()
	c.draining = true
	c.mu.Unlock()
	defer time.AfterFunc(drainTime, c.conn.Close).Stop()
	for !done() {
		select {
		case <-ended:
			return
		case <-time.After(drainEvery):
		}
	}
	c.conn.End()
	<-ended
}

func (c *connection) isIdle() bool { return c.open.Load() == 0 }
