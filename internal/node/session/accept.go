package session

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/proxied"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

const (
	// unknownMax bounds the connections without a Hello. Programs send it within
	// milliseconds: the oldest of too many connections is none of theirs.
	unknownMax = 256
	// helloTime bounds the wait for one frame of a Hello.
	helloTime = 10 * time.Second
	// helloBytesMax bounds one frame of a Hello. A long Hello has several frames.
	helloBytesMax = 64 << 10
	// helloFramesMax bounds the frames of a Hello: 64 MiB name a million actors.
	helloFramesMax = 1 << 10
)

// Acceptor accepts the connections of one server. Its zero value is ready to use; it is
// safe for concurrent use.
type Acceptor struct {
	mu      sync.Mutex
	unknown []*Conn // without a Hello, the oldest first
}

// Accept upgrades the connection of an HTTP request and reads the Hello. If it returns an
// error, it has responded to the request or closed the connection.
func (a *Acceptor) Accept(w http.ResponseWriter, r *http.Request, lease time.Duration) (*Conn, *remote.Hello, error) {
	if !isUpgrade(r) {
		w.Header().Set("Upgrade", Protocol)
		w.Header().Set("Connection", "Upgrade")
		http.Error(w, "this path accepts sessions only: use HTTP/1.1 and Upgrade: "+Protocol, http.StatusUpgradeRequired)
		return nil, nil, fmt.Errorf("%s %s does not upgrade to %s", r.Method, r.URL.Path, Protocol)
	}
	headers := "Connection: Upgrade\r\nUpgrade: " + Protocol
	if w.Header().Get(ReplicaHeader) != "" {
		headers += "\r\n" + ReplicaHeader + ": true"
	}
	c, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		http.Error(w, "a session needs HTTP/1.1", http.StatusHTTPVersionNotSupported)
		return nil, nil, err
	}
	_ = c.SetDeadline(time.Time{})
	if _, err := fmt.Fprintf(c, "HTTP/1.1 101 Switching Protocols\r\n%s\r\n\r\n", headers); err != nil {
		return nil, nil, closeWith(c, err)
	}
	conn := newConn(c, buffered.Reader, lease)
	hello, err := a.identify(conn)
	if err == nil {
		err = conn.readRest(hello)
	}
	if err != nil {
		conn.Fail(err)
		return nil, nil, err
	}
	conn.bytesMax = BytesMax
	return conn, hello, nil
}

// identify reads the first frame of the Hello, which names the process.
func (a *Acceptor) identify(conn *Conn) (*remote.Hello, error) {
	a.addUnknown(conn)
	defer a.removeUnknown(conn)
	conn.bytesMax = helloBytesMax
	return conn.readHello()
}

// readHello reads one frame of a Hello. Pings do not extend helloTime.
func (c *Conn) readHello() (*remote.Hello, error) {
	late := time.AfterFunc(helloTime, func() { c.Fail(fmt.Errorf("no Hello within %v", helloTime)) })
	defer late.Stop()
	hello := new(remote.Hello)
	return hello, c.expect(FrameHello, "Hello", hello)
}

var errCrowded = errors.New("too many connections without a Hello: the server closes the oldest")

func (a *Acceptor) addUnknown(conn *Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.unknown) >= unknownMax {
		a.unknown[0].Fail(errCrowded)
		a.unknown = slices.Delete(a.unknown, 0, 1)
	}
	a.unknown = append(a.unknown, conn)
}

func (a *Acceptor) removeUnknown(conn *Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if at := slices.Index(a.unknown, conn); at >= 0 {
		a.unknown = slices.Delete(a.unknown, at, at+1)
	}
}

// readRest reads the frames of a Hello after the first.
func (c *Conn) readRest(hello *remote.Hello) error {
	for frames := 1; hello.More; frames++ {
		if frames >= helloFramesMax {
			return fmt.Errorf("a Hello has more than %d frames", helloFramesMax)
		}
		next, err := c.readHello()
		if err != nil {
			return err
		}
		hello.Live, hello.Actors = append(hello.Live, next.Live...), append(hello.Actors, next.Actors...)
		hello.More = next.More
	}
	return nil
}

// sendHello sends a Hello in frames of at most helloBytesMax. Its lists may be long; all
// other fields are in the first frame.
func (c *Conn) sendHello(hello *remote.Hello) error {
	for _, frame := range helloFrames(hello) {
		if err := c.Send(FrameHello, frame); err != nil {
			return err
		}
	}
	return nil
}

// sendReport sends a Report, divided as a Hello is. An error ends the connection.
func (c *Conn) sendReport(r *remote.Report) {
	for _, part := range helloFrames(&remote.Hello{Live: r.Live, Actors: r.Actors}) {
		c.Post(FrameReport, &remote.Report{Claim: r.Claim, Live: part.Live, Actors: part.Actors, More: part.More})
	}
}

// ReportReader puts the frames of the reports on one connection together. Its zero value is ready
// to use.
type ReportReader struct {
	report remote.Report
	bytes  int
}

// Read reads a frame. It returns the report after its last frame, and nil before.
func (r *ReportReader) Read(body []byte) (*remote.Report, error) {
	if r.bytes += len(body); r.bytes > helloFramesMax*helloBytesMax {
		return nil, fmt.Errorf("a Report has more than %d bytes", helloFramesMax*helloBytesMax)
	}
	var next remote.Report
	if err := codec.Decode("Report", body, &next); err != nil {
		return nil, err
	}
	next.Live, next.Actors = append(r.report.Live, next.Live...), append(r.report.Actors, next.Actors...)
	if r.report = next; next.More {
		return nil, nil
	}
	*r = ReportReader{}
	return &next, nil
}

func helloFrames(hello *remote.Hello) (frames []*remote.Hello) {
	first := *hello
	first.Live, first.Actors = nil, nil
	last, room := &first, helloBytesMax/2 // the other half is for names and types
	reserve := func(bytes int) {
		if room -= bytes; room < 0 {
			last.More = true
			frames = append(frames, last)
			last, room = new(remote.Hello), helloBytesMax/2-bytes
		}
	}
	const numbers = 32 // upper bound for the bytes of an element beside its strings
	for _, a := range hello.Live {
		reserve(len(a.Request) + numbers)
		last.Live = append(last.Live, a)
	}
	for _, t := range hello.Actors {
		reserve(len(t.App) + len(t.Type) + len(t.ID) + numbers)
		last.Actors = append(last.Actors, t)
	}
	return append(frames, last)
}

func isUpgrade(r *http.Request) bool {
	return r.Method == http.MethodGet && r.ProtoMajor == 1 && strings.EqualFold(r.Header.Get("Upgrade"), Protocol) &&
		strings.Contains(strings.ToLower(r.Header.Get("Connection")), "upgrade")
}

func closeWith(c net.Conn, err error) error {
	_ = c.Close()
	return err
}

// expect reads one frame, which must have a type, and skips pings before it.
func (c *Conn) expect(want FrameType, name string, n noun) error {
	for {
		t, body, err := c.receive(nil)
		switch {
		case err != nil:
			return err
		case t == FramePing:
		case t != want:
			return fmt.Errorf("got a frame of type %d, want %s", t, name)
		default:
			return codec.Decode(name, body, n)
		}
	}
}

// handshakeTime bounds the wait for the answer to an upgrade.
const handshakeTime = 10 * time.Second

// upgraded is a connection with the answer to its upgrade.
type upgraded struct {
	net.Conn
	in     *bufio.Reader
	answer *http.Response
}

// handshake opens a connection and reads the answer to its upgrade. If that is a refusal, it returns the
// status with the error.
func handshake(ctx context.Context, server string, open func(context.Context, string) (net.Conn, error)) (_ *upgraded, status int, _ error) {
	c, err := open(ctx, server)
	if err != nil {
		return nil, 0, err
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	_ = c.SetDeadline(time.Now().Add(handshakeTime))
	in := bufio.NewReaderSize(c, 64<<10)
	answer, err := http.ReadResponse(in, nil)
	if err != nil {
		return nil, 0, closeWith(c, err)
	}
	if answer.StatusCode == http.StatusSwitchingProtocols {
		return &upgraded{c, in, answer}, 0, nil
	}
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 500)) // the reason, from a Holdfast server
	text = bytes.TrimSpace(text)
	switch {
	case proxied.IsPage(answer), answer.StatusCode/100 == 3:
		err = fmt.Errorf("%s gives no session: %s", server, proxied.Describe(answer, text))
	case isRefusal(answer):
		err = fmt.Errorf("%w: %s: %s", ErrRefused, server, text)
	default:
		err = fmt.Errorf("%s refuses the session with %s: check that it is a holdfast server of this version: %s", server, answer.Status, text)
	}
	return nil, answer.StatusCode, closeWith(c, AnsweredError{err})
}

func isRefusal(r *http.Response) bool {
	return r.StatusCode == http.StatusForbidden || r.StatusCode == http.StatusUnauthorized
}

// errUpgradeLost reports that the server got a request without its upgrade, and that polling has failed, too.
var errUpgradeLost = errors.New("a proxy has dropped the upgrade, and polling has failed: " +
	"let it pass the headers Upgrade and Connection over HTTP/1.1")

// upgradeOrPoll returns an upgraded connection, or a polled one if a proxy has dropped or refused the upgrade.
func (c *ClientConfig) upgradeOrPoll(ctx context.Context, server string) (*upgraded, error) {
	u, status, err := c.handshakeByAnyName(ctx, server, false)
	switch status {
	case http.StatusUpgradeRequired, http.StatusBadRequest, http.StatusForbidden, http.StatusNotImplemented:
	default:
		return u, err
	}
	u, answered, pollErr := c.handshakeByAnyName(ctx, server, true)
	switch {
	case pollErr == nil || answered != 0 || errors.Is(pollErr, ErrRefused):
		return u, pollErr
	case status == http.StatusUpgradeRequired:
		return nil, AnsweredError{fmt.Errorf("%s: %w: %w", server, errUpgradeLost, pollErr)}
	}
	return nil, err
}

// dial connects to a server and exchanges Hello and Welcome.
func dial(ctx context.Context, config *ClientConfig, server string, greet func(replica bool) (*remote.Hello, error)) (*Conn, *remote.Welcome, error) {
	u, err := config.reach(ctx, server)
	if err != nil {
		return nil, nil, err
	}
	c := u.Conn
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	hello, err := greet(u.answer.Header.Get(ReplicaHeader) != "")
	if err != nil {
		return nil, nil, closeWith(c, err)
	}
	_ = c.SetDeadline(time.Time{})
	conn := newConn(c, u.in, LeaseDefault)
	welcome := new(remote.Welcome)
	err = conn.sendHello(hello)
	if err == nil {
		err = conn.expect(FrameWelcome, "Welcome", welcome)
	}
	if err == nil && welcome.Refused == "" && welcome.Window == 0 {
		err = errors.New("the server's Welcome has no credit: check that it is a holdfast server of this version")
	}
	if err != nil {
		conn.Fail(err)
		return nil, nil, err
	}
	if welcome.Refused == "" {
		conn.setWindow(welcome.Window)
		conn.StartHeartbeat(max(welcome.Lease, 10*time.Millisecond))
	}
	return conn, welcome, nil
}
