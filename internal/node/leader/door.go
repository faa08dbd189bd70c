package leader

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/replica"
)

const (
	// holdMax is how long a request waits for a leader, and for its loading: several elections.
	holdMax = 3 * time.Second
	// answerGrace is how long a follower waits for the leader's reply after the deadline of a
	// request. The reply may name the invocation.
	answerGrace = 100 * time.Millisecond
	// forwardedMax limits the requests of one follower that are in progress; more of them wait.
	forwardedMax = 1 << 16
	// reasonBytesMax bounds the reason of a leader that is not ready, which is one sentence.
	reasonBytesMax = 1 << 10

	requestPath   = "/request"
	readyPath     = "/ready"
	timeoutHeader = "Holdfast-Timeout"
)

// Replica is the part of a Replica of package host/raft that a Door needs.
type Replica interface {
	Leader() (id replica.ID, self bool)
	DialLeader(ctx context.Context) (net.Conn, error)
	LeaderDelay() time.Duration
	Listener() net.Listener
	KeyErr() error
	StallErr() error
}

// Door takes the requests of one replica. It is safe for concurrent use.
type Door struct {
	replica     Replica
	description program.Description
	now         func() time.Time
	opening     atomic.Pointer[opening]
	waits       atomic.Pointer[error] // see Explain

	server  *http.Server // for the followers
	serving sync.WaitGroup
	proxy   *httputil.ReverseProxy

	life   context.Context // ends with Close
	end    context.CancelFunc
	mu     sync.Mutex
	search *search // the last one; nil: there was none

	forwarding sync.Mutex
	forwarded  map[*msg.Request]bool // each has a caller that waits
}

// opening is a call of Open.
type opening struct {
	term     *Term
	replaced chan struct{}
}

// New returns the Door of a replica, which must be closed. Now is the clock of its requests and of its nodes.
func New(r Replica, description program.Description, now func() time.Time, logger *slog.Logger) *Door {
	d := &Door{replica: r, description: description, now: now, forwarded: map[*msg.Request]bool{}}
	d.life, d.end = context.WithCancel(context.Background())
	d.opening.Store(&opening{replaced: make(chan struct{})})
	debug := slog.NewLogLogger(logger.Handler(), slog.LevelDebug)
	d.proxy = &httputil.ReverseProxy{
		Rewrite:   toLeader,
		Transport: &http.Transport{DialContext: d.dial, DisableKeepAlives: true},
		ErrorLog:  debug,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) {
			http.Error(w, errNoLeader.Error(), http.StatusServiceUnavailable)
		},
	}
	d.server = web.NewServer(web.Config{
		Handler: http.HandlerFunc(d.serveFollower), Address: r.Listener().Addr(), StreamsMax: forwardedMax, ErrorLog: debug,
		Refuse: func(w http.ResponseWriter, _ *http.Request, reason error) {
			http.Error(w, reason.Error(), http.StatusForbidden)
		},
	})
	d.serving.Go(func() { _ = d.server.Serve(r.Listener()) }) // it fails only when it is closed
	return d
}

// Close closes the connections of the followers.
func (d *Door) Close() {
	d.end()
	_ = d.server.Close() // the listener never fails
	d.serving.Wait()
}

// Open passes requests to the node of a term from now on; nil ends that.
func (d *Door) Open(t *Term) {
	close(d.opening.Swap(&opening{term: t, replaced: make(chan struct{})}).replaced)
}

// Explain gives the reason why a leader has no term yet; nil means that it loads the data.
func (d *Door) Explain(reason error) { d.waits.Store(&reason) }

// current returns the term, or nil if there is none or it has ended.
func (o *opening) current() *Term {
	if o.term == nil || o.term.Host.Context().Err() != nil {
		return nil
	}
	return o.term
}

var (
	errNoLeader = errors.New("no leader of the replicas can be reached: holdfast replicas shows why")
	errLoading  = errors.New("the leader of the replicas is loading the data")
)

// Describe implements httpapi.Door.
func (d *Door) Describe() program.Description { return d.description }

// Ready implements httpapi.Door. A follower asks the leader, on the way of its requests.
func (d *Door) Ready() error {
	if err := cmp.Or(d.replica.KeyErr(), d.replica.StallErr()); err != nil {
		return err
	}
	switch id, self := d.replica.Leader(); {
	case id == 0:
		return errNoLeader
	case self:
		return d.termReady()
	}
	return d.askLeader()
}

// termReady returns an error unless this replica has a term whose node is ready.
func (d *Door) termReady() error {
	if t := d.opening.Load().current(); t != nil {
		return t.Ready()
	}
	if reason := d.waits.Load(); reason != nil && *reason != nil {
		return *reason
	}
	return errLoading
}

// askLeader returns an error unless the leader answers and is ready.
func (d *Door) askLeader() error {
	ctx, cancel := context.WithTimeout(context.Background(), holdMax)
	defer cancel()
	conn, err := d.connect(ctx)
	if err != nil {
		return errNoLeader
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://leader"+readyPath, nil)
	if err != nil {
		return err
	}
	response, err := conn.RoundTrip(request)
	if err != nil {
		return errNoLeader
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return nil
	}
	reason, _ := io.ReadAll(io.LimitReader(response.Body, reasonBytesMax)) // the status is the answer
	return fmt.Errorf("the leader is not ready: %s", bytes.TrimSpace(reason))
}

// Do implements httpapi.Door.
func (d *Door) Do(ctx context.Context, r *msg.Request) msg.Reply {
	if t := d.opening.Load().current(); t != nil {
		if err := d.replica.StallErr(); err != nil {
			return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "%v", err)}
		}
		return t.do(ctx, r)
	}
	if ctx.Err() != nil {
		return msg.Reply{Err: ingress.ErrorBefore(ctx)}
	}
	clock := d.readingFor(r)
	conn, err := d.connect(ctx)
	if err != nil {
		return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "%v", errNoLeader)}
	}
	d.beginForward(r)
	defer d.endForward(r)
	reply, err := forward(ctx, conn, r, clock.now(), false)
	if errors.Is(err, errOldReading) {
		reply, err = forward(ctx, conn, r, clock.now(), true)
	}
	if err != nil {
		return interrupted(fmt.Errorf("forward the request to the leader of the replicas: %w", err))
	}
	return *reply
}

func (d *Door) beginForward(r *msg.Request) {
	d.forwarding.Lock()
	defer d.forwarding.Unlock()
	d.forwarded[r] = true
}

func (d *Door) endForward(r *msg.Request) {
	d.forwarding.Lock()
	defer d.forwarding.Unlock()
	delete(d.forwarded, r)
}

// Forwarded returns the targets of the requests that are at the leader.
func (d *Door) Forwarded() map[msg.Ref]bool {
	d.forwarding.Lock()
	defer d.forwarding.Unlock()
	targets := map[msg.Ref]bool{}
	for r := range d.forwarded {
		targets[r.Target] = true
	}
	return targets
}

// ServeHTTP passes a request for a frontend to the leader's.
func (d *Door) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if t := d.opening.Load().current(); t != nil {
		t.serveFrontend(w, r)
		return
	}
	d.proxy.ServeHTTP(w, r)
}

// toLeader prepares a request for the proxy. The transport reads once more after the last byte of a
// body. The read must not reach the server's body, which is closed when the response begins: its
// error would cut the response.
func toLeader(r *httputil.ProxyRequest) {
	r.Out.URL.Scheme, r.Out.URL.Host = "http", "leader"
	if r.Out.ContentLength > 0 {
		r.Out.Body = io.NopCloser(io.LimitReader(r.Out.Body, r.Out.ContentLength))
	}
}

func (d *Door) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, holdMax)
	defer cancel()
	return d.replica.DialLeader(ctx)
}

// forward returns the leader's reply to a request.
func forward(ctx context.Context, conn *http.ClientConn, r *msg.Request, sent msg.Time, isRepeat bool) (*msg.Reply, error) {
	waiting, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		if errors.Is(ctx.Err(), context.Canceled) {
			cancel()
		}
		time.AfterFunc(answerGrace, cancel)
	})()
	body := wire.Append(nil, &wire.Frame{Kind: wire.KindRequest, Request: r, Sent: sent})
	request, err := http.NewRequestWithContext(waiting, http.MethodPost, "http://leader"+requestPath, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if deadline, ok := ctx.Deadline(); ok {
		request.Header.Set(timeoutHeader, fmt.Sprintf("%dns", time.Until(deadline)))
	}
	if isRepeat {
		request.Header.Set(rereadHeader, "true")
	}
	response, err := conn.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode == statusOldReading {
		return nil, errOldReading
	}
	f, err := readFrame(response.Body)
	if err != nil {
		return nil, err
	}
	if f.Reply == nil {
		return nil, errors.New("the answer has no reply")
	}
	return f.Reply, nil
}

func readFrame(from io.Reader) (*wire.Frame, error) {
	body, err := io.ReadAll(io.LimitReader(from, wire.BytesMax))
	if err != nil {
		return nil, err
	}
	return wire.Decode(body)
}

// serveFollower serves a forwarded request.
func (d *Door) serveFollower(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == requestPath {
		if reply := d.doForwarded(r); reply != nil {
			_, _ = w.Write(wire.Append(nil, &wire.Frame{Kind: wire.KindReply, Reply: reply})) // the follower reports a failure
		} else {
			w.WriteHeader(statusOldReading)
		}
	} else if r.URL.Path == readyPath {
		if err := d.termReady(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	} else if t := d.awaitTerm(r.Context()); t != nil {
		t.serveFrontend(w, r)
	} else {
		http.Error(w, errLoading.Error(), http.StatusServiceUnavailable)
	}
}

// doForwarded returns nil if the follower has to read its clock again.
func (d *Door) doForwarded(r *http.Request) *msg.Reply {
	ctx := r.Context()
	if timeout, err := time.ParseDuration(r.Header.Get(timeoutHeader)); err == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	f, err := readFrame(r.Body)
	if err != nil || f.Request == nil || f.Request.Operation >= msg.OperationCount {
		return &msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "the leader cannot read the request: run the same version on all replicas")}
	}
	follower := readingOf(f.Sent)
	t := d.awaitTerm(ctx)
	if t == nil {
		return &msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "%v", errLoading)}
	}
	if f.Sent != 0 && !convert(f.Request, follower.now(), msg.TimeOf(d.now()), r.Header.Get(rereadHeader) != "") {
		return nil
	}
	return new(t.do(ctx, f.Request))
}

// awaitTerm waits for an open term. It returns nil after holdMax.
func (d *Door) awaitTerm(ctx context.Context) *Term {
	for end := time.Now().Add(holdMax); ; {
		o := d.opening.Load()
		if t := o.current(); t != nil {
			return t
		}
		select {
		case <-o.replaced:
		case <-time.After(time.Until(end)):
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}
