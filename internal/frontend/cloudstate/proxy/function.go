package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/holdfast-io/holdfast/internal/base/readiness"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/spec"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/backlog"
)

const (
	replyBytesMax = 12 << 20 // of a message of the user function, as in Cloudstate
	// The windows of HTTP/2 are fixed, because gRPC measures dynamic ones with a ping for each reply.
	streamWindowBytes     = 1 << 20
	connectionWindowBytes = 16 << 20

	connectFirst = 10 * time.Millisecond // pauses between attempts to connect
	connectMax   = 250 * time.Millisecond
	callTimeout  = 10 * time.Second // of discover and reportError, and for the end of a closed stream
	// awayAfter is the time without a user function after which other proxies get the queued commands.
	awayAfter = 2 * time.Second
)

// function is one connection to the user function, with the result of its discovery. Another
// connection may lead to another program.
type function struct {
	conn     *grpc.ClientConn // nil: there was no discovery yet
	spec     *spec.Spec
	source   *wire.EntitySpec // of spec
	replaced chan struct{}    // closed when Proxy.latest is another function
	released atomic.Bool      // it gets no more commands, because it was idle
	doubted  atomic.Bool      // its last health check has no answer
	mayEnd   bool             // it runs elsewhere and was idle, so it may have been told to end
	streams  atomic.Int64     // of entities, until they have ended
	commands atomic.Int64     // in progress: see use
	warned   sync.Map         // methods that have replied with a wrong type
	probe    readiness.Probe
	timeouts timeouts
	window   *backlog.Window
	clock    *backlog.Clock

	late       atomic.Int64              // entities whose commands are in progress beyond the timeout: see countLateAfter
	notServing atomic.Bool               // its last health check has said so
	lastReply  atomic.Pointer[time.Time] // to a command; nil: none, or without Config.Spread

	presence context.Context // ends when the connection no longer leads to a user function: see starting.go
	leave    context.CancelFunc
}

func (f *function) isAlive() bool {
	return f.conn != nil && !f.released.Load() && f.presence.Err() == nil && f.conn.GetState() == connectivity.Ready
}

// keepFunction connects to the user function, again after each break, until the proxy stops.
func (p *Proxy) keepFunction() error {
	lost, warned := time.Now(), false
	for pause := connectFirst; ; pause = min(2*pause, connectMax) {
		reached, err := p.useConnection()
		if reached && p.Spec() == nil {
			return err
		}
		p.setAbsence(err)
		if reached {
			lost, warned, pause = time.Now(), false, connectFirst
		}
		if !retry.Sleep(p.life, pause) {
			return nil
		}
		if !warned && time.Since(lost) > awayAfter {
			warned = true
			p.offer(nil)
			p.config.Logger.Warn("the user function is out of reach: trying again", "address", p.config.UserFunction, "error", err)
		}
	}
}

var errDisconnected = errors.New("the connection has ended")

// useConnection connects, discovers the user function, and waits for the end of the connection.
func (p *Proxy) useConnection() (reached bool, err error) {
	conn, err := clientOf(p.config.UserFunction, func(ctx context.Context) (net.Conn, error) {
		socket, err := new(net.Dialer).DialContext(ctx, "tcp", p.config.UserFunction)
		if err != nil {
			return nil, err
		}
		return p.watched(socket), nil
	})
	if err != nil {
		return false, err
	}
	f, err := p.discover(conn)
	switch {
	case f == nil:
		_ = conn.Close() // it may have ended
		return false, err
	case err != nil:
		return true, cmp.Or(p.awaitAnother(f, err), errDisconnected)
	}
	p.adopt(f)
	p.awaitEnd(f)
	p.retire(f)
	return true, errDisconnected
}

// awaitAnother waits for the end of the connection to an invalid user function. For the first one it
// returns the mistake at once.
func (p *Proxy) awaitAnother(f *function, mistake error) error {
	defer f.conn.Close()
	if p.Spec() == nil {
		return mistake
	}
	p.setAbsence(mistake)
	p.offer(nil)
	p.config.Logger.Error("the user function is invalid: waiting for another one", "error", mistake)
	f.conn.WaitForStateChange(p.life, connectivity.Ready)
	return nil
}

// discover returns the user function of a connection, or nil if it has not answered. An invalid one comes
// with an error. With Config.Idle, an unchanged one keeps its spec, and so its subscriptions.
func (p *Proxy) discover(conn *grpc.ClientConn) (*function, error) {
	ctx, cancel := context.WithTimeout(p.life, callTimeout)
	defer cancel()
	described, err := wire.NewEntityDiscoveryClient(conn).Discover(ctx, p.info())
	if err != nil {
		return nil, errors.New(status.Convert(err).Message())
	}
	conn.WaitForStateChange(ctx, connectivity.Connecting) // calls pass before the state is Ready, and another state counts as an end
	f := &function{conn: conn, source: described, replaced: make(chan struct{}), clock: backlog.NewClock(p.config.CommandTimeout)}
	f.presence, f.leave = context.WithCancel(context.Background())
	f.window = p.newWindow(f)
	if last := p.latest.Load(); p.gate != nil && proto.Equal(last.source, described) {
		f.spec = last.spec
	} else if f.spec, err = spec.New(described); err != nil {
		p.reportError(f, err.Error())
		return f, fmt.Errorf("the user function at %s is invalid: %w", p.config.UserFunction, err)
	}
	return f, nil
}

// DialOnce returns a client that never makes a second connection.
func DialOnce(address string) (*grpc.ClientConn, error) {
	return clientOf(address, func(ctx context.Context) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "tcp", address) })
}

// clientOf returns a client that calls connect at most once.
func clientOf(address string, connect func(context.Context) (net.Conn, error)) (*grpc.ClientConn, error) {
	var used atomic.Bool
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		if used.Swap(true) {
			return nil, errDisconnected
		}
		return connect(ctx)
	}
	return grpc.NewClient("passthrough:///"+address, grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithIdleTimeout(0), grpc.WithDisableRetry(), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(replyBytesMax)),
		grpc.WithStaticStreamWindowSize(streamWindowBytes), grpc.WithStaticConnWindowSize(connectionWindowBytes))
}

func (p *Proxy) info() *wire.ProxyInfo {
	return &wire.ProxyInfo{ProtocolMinorVersion: spec.MinorVersion, ProxyName: "holdfast", ProxyVersion: p.config.Version,
		SupportedEntityTypes: []string{string(spec.Action), string(spec.CRDT), string(spec.EventSourced), string(spec.Value)}}
}

// adopt makes a function the one that gets all commands.
func (p *Proxy) adopt(f *function) {
	var names []string
	for _, s := range f.spec.Services {
		names = append(names, s.Name)
	}
	p.claim(f.spec)
	p.offer(names)
	p.setAbsence(errDisconnected)
	isNew := f.spec != p.Spec()
	if isNew && p.config.Discovered != nil {
		p.config.Discovered(f.spec) // before Wake returns
	}
	if close(p.latest.Swap(f).replaced); !isNew {
		return
	}
	p.config.Logger.Info("discovered the user function", "address", p.config.UserFunction, "services", names)
	p.spawn(func() { p.describe(f) })
	for _, c := range f.spec.Consumers {
		p.spawn(func() { p.keepSubscribed(f, cloudstate.Consumer(c)) })
	}
}

// keepsSpec waits for a time. It returns false as soon as the proxy has another spec, or stops.
func (p *Proxy) keepsSpec(s *spec.Spec, pause time.Duration) bool {
	over := time.After(pause)
	for f := p.latest.Load(); f.spec == s; f = p.latest.Load() {
		select {
		case <-over:
			return true
		case <-f.replaced:
		case <-p.life.Done():
			return false
		}
	}
	return false
}

func (p *Proxy) setAbsence(why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.absence = why
}

func (p *Proxy) noFunction() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return fmt.Errorf("no user function at %s: %w", p.config.UserFunction, p.absence)
}

// function returns the user function. It waits for one that is away, up to a time.
func (p *Proxy) function(ctx context.Context, until time.Time) (*function, error) {
	for {
		f := p.latest.Load()
		if f.isAlive() {
			return f, nil
		}
		select {
		case <-f.replaced:
		case <-p.gone:
			return nil, p.endOfWaits()
		case <-time.After(time.Until(until)):
			return nil, status.Error(codes.Unavailable, p.noFunction().Error())
		case <-ctx.Done():
			return nil, status.FromContextError(ctx.Err()).Err()
		case <-p.life.Done():
			return nil, p.endOfWaits()
		}
	}
}

// endOfWaits returns why no user function will come. The proxy stops right after one that has ended for good.
func (p *Proxy) endOfWaits() error {
	select {
	case <-p.gone:
		return status.Errorf(codes.Unavailable, "no user function at %s: it has ended or cannot start: see the log of the proxy", p.config.UserFunction)
	default:
		return errStopped
	}
}

// reportError tells the user function about a mistake of it.
func (p *Proxy) reportError(f *function, text string) {
	ctx, cancel := context.WithTimeout(p.life, callTimeout)
	defer cancel()
	if _, err := wire.NewEntityDiscoveryClient(f.conn).ReportError(ctx, &wire.UserFunctionError{Message: text}); err != nil {
		p.config.Logger.Debug("the user function has not accepted a report", "error", err)
	}
}

// errBroken means that the user function has not replied, and that the command may be sent again.
var errBroken = errors.New("the stream has ended without a reply")

// streamError returns the meaning of the error of a stream to the user function.
func streamError(err error) error {
	s := status.Convert(err)
	switch {
	case isReplyTooLarge(s):
		return violation("a message is too large: %s", s.Message())
	case s.Code() == codes.ResourceExhausted:
		return &problem{code: codes.Unknown, text: "the user function has refused a message: " + s.Message() + ": raise its limit"}
	}
	return brokenError{s}
}

// isReplyTooLarge reports whether a message has exceeded replyBytesMax. The limits of the user
// function have the same code, so only the text tells them apart.
func isReplyTooLarge(s *status.Status) bool {
	return s.Code() == codes.ResourceExhausted && strings.Contains(s.Message(), strconv.Itoa(replyBytesMax))
}
