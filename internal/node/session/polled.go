package session

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/proxied"
)

// misdirectedMax bounds the attempts of a request that a balancer gives to other servers. With a
// random choice among five, one request in a million needs more.
const misdirectedMax = 64

// sendBytesMin is the least limit for bodies to which a client adapts.
const sendBytesMin = 4 << 10

// polled is the client's end of a connection that a Poller carries. Each Write and each Read of new
// bytes is a request. One goroutine may read and one may write; each sets its own deadline.
type polled struct {
	transport *http.Transport
	url, id   string
	header    http.Header
	ctx       context.Context // ends with Close
	cancel    context.CancelCauseFunc

	unread          bytes.Buffer
	received, sent  int64
	sendBytes       int // largest body that the proxy has not refused
	readBy, writeBy time.Time
}

var _ net.Conn = (*polled)(nil)

// openPolled opens a polled connection. Its first bytes are the answer to an upgrade. It keeps its
// token, as an upgraded connection does.
func (c *ClientConfig) openPolled(ctx context.Context, address string) (net.Conn, error) {
	transport, scheme := c.pollTransport(address)
	p := &polled{url: scheme + "://" + address + c.pathAt(address), header: http.Header{}, sendBytes: pollBytesMax, transport: transport}
	if err := c.Login.AddTo(ctx, p.header); err != nil {
		return nil, err
	}

	p.ctx, p.cancel = context.WithCancelCause(context.Background()) // the Goodbye follows the end of ctx
	defer context.AfterFunc(ctx, func() { _ = p.Close() })()
	id, _, err := p.do("open", nil, time.Now().Add(handshakeTime))
	if err != nil {
		return nil, closeWith(p, err)
	}

	p.id = string(id)
	p.header.Del(login.HeaderReason) // each request with a reason is a line of the audit log
	return p, nil
}

// do returns the answer to a step. It repeats only a request that another server has refused.
func (p *polled) do(step string, body []byte, deadline time.Time) (answer []byte, status int, err error) {
	ctx := p.ctx
	if !deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	for range misdirectedMax {
		if answer, status, err = p.post(ctx, step, body); status != http.StatusMisdirectedRequest {
			break
		}
	}
	return answer, status, err
}

func (p *polled) post(ctx context.Context, step string, body []byte) (_ []byte, status int, _ error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, p.url, bytes.NewReader(body))
	if err != nil {
		return nil, 0, err
	}
	request.Header = p.header.Clone()
	proxied.AskPlain(request.Header)
	request.Header.Set(pollHeader, step)
	request.Header.Set("Content-Type", "application/octet-stream")

	response, err := p.transport.RoundTrip(request)
	if err != nil {
		return nil, 0, fmt.Errorf("poll: %w", err)
	}
	defer response.Body.Close()

	answer, err := io.ReadAll(io.LimitReader(response.Body, pollBytesMax))
	switch {
	case err != nil:
		err = fmt.Errorf("poll: %w", err)
	case step == "open" && isRefusal(response) && hasCodeOfRefusal(answer):
		err = fmt.Errorf("%w: %.500s", ErrRefused, bytes.TrimSpace(answer))
	case response.StatusCode != http.StatusOK:
		err = fmt.Errorf("poll: %s: %.200s", response.Status, bytes.TrimSpace(answer))
	case response.Header.Get(pollHeader) != step:
		err = fmt.Errorf("poll: the answer is not for this request: let the proxy pass the header %s, and cache nothing", pollHeader)
	}
	return answer, response.StatusCode, err
}

func (p *polled) Read(to []byte) (int, error) {
	for p.unread.Len() == 0 {
		answer, _, err := p.do(fmt.Sprintf("receive %s %d", p.id, p.received), nil, p.readBy)
		if err != nil {
			return 0, err
		}
		p.received += int64(len(answer))
		p.unread = *bytes.NewBuffer(answer)
	}
	return p.unread.Read(to)
}

// Write returns when the server's session has read the bytes.
func (p *polled) Write(from []byte) (n int, _ error) {
	for n < len(from) {
		part := bytes.Clone(from[n:min(len(from), n+p.sendBytes)]) // the transport may read it after the answer
		switch _, status, err := p.do(fmt.Sprintf("send %s %d", p.id, p.sent), part, p.writeBy); {
		case status == http.StatusRequestEntityTooLarge && len(part) > sendBytesMin:
			p.sendBytes = len(part) / 2
		case err != nil:
			p.cancel(err) // Read reports it
			return n, err
		default:
			n += len(part)
			p.sent += int64(len(part))
		}
	}
	return n, nil
}

// Close abandons the requests in progress, which ends the connection at the server.
func (p *polled) Close() error {
	p.cancel(net.ErrClosed)
	p.transport.CloseIdleConnections()
	return nil
}

func (*polled) LocalAddr() net.Addr                  { return &net.UnixAddr{Name: "polled"} }
func (p *polled) RemoteAddr() net.Addr               { return p.LocalAddr() }
func (p *polled) SetDeadline(t time.Time) error      { p.readBy, p.writeBy = t, t; return nil }
func (p *polled) SetReadDeadline(t time.Time) error  { p.readBy = t; return nil }
func (p *polled) SetWriteDeadline(t time.Time) error { p.writeBy = t; return nil }
