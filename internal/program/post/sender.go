package post

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"sync/atomic"
	"time"
)

const (
	postTimeout      = 30 * time.Second
	connectTimeout   = 10 * time.Second       // to resolve and dial, and again for TLS; both may outlast their request
	bodyTimeout      = 100 * time.Millisecond // a new connection is cheaper than a longer wait
	responseBytesMax = 64 << 10               // of the headers, and of the body, which is read to use the connection again
	poolIdleMax      = 256                    // connections; each costs a file and two goroutines
	pingAfter        = 10 * time.Second       // of silence on a connection with HTTP/2
	poolIdleTimeout  = 30 * time.Second
)

// Config configures a Sender. The zero value allows no URL.
type Config struct {
	Prefixes Prefixes // of the URLs that the operator allows
	Public   bool     // customers choose the URLs: any other is allowed if its addresses are public
	Loopback bool     // URLs of this machine are allowed; ignored with Public, since customers may come through a proxy

	OnPrivate func() // is called when Post refuses an address that is not public; may be nil

	Transport http.RoundTripper                                                     // for Prefixes and Loopback; nil: a pool, or a replaced http.DefaultTransport
	Resolve   func(ctx context.Context, network, host string) ([]netip.Addr, error) // for Public; nil: the system's
	Dial      func(ctx context.Context, network, address string) (net.Conn, error)  // nil: the system's
}

// Sender posts requests. It is safe for concurrent use.
type Sender struct {
	config Config
	public *http.Transport
}

// New returns a Sender. Its idle connections close by themselves.
func New(c Config) *Sender {
	if c.Resolve == nil {
		c.Resolve = net.DefaultResolver.LookupNetIP
	}
	if c.Dial == nil {
		c.Dial = (&net.Dialer{Timeout: connectTimeout}).DialContext
	}
	if _, standard := http.DefaultTransport.(*http.Transport); !standard { // the program has replaced it, as for tracing
		c.Transport = cmp.Or(c.Transport, http.DefaultTransport)
	}
	if c.Transport == nil {
		allowed := newPool(c.Dial)
		allowed.Proxy, c.Transport = http.ProxyFromEnvironment, allowed
	}
	return &Sender{c, newPool(c.dialPublic)}
}

// Shared returns a transport with the settings of http.DefaultTransport, whose HTTP/2 connections end when they have gone silent.
// It returns http.DefaultTransport if the program has replaced that.
func Shared() http.RoundTripper {
	standard, ok := http.DefaultTransport.(*http.Transport)
	if !ok {
		return http.DefaultTransport
	}
	shared := standard.Clone()
	shared.HTTP2 = cmp.Or(shared.HTTP2, new(http.HTTP2Config))
	shared.HTTP2.SendPingTimeout = cmp.Or(shared.HTTP2.SendPingTimeout, pingAfter)
	shared.HTTP2.PingTimeout = cmp.Or(shared.HTTP2.PingTimeout, postTimeout) // a receiver that is busy for longer fails its requests anyway
	return shared
}

// newPool returns a transport without a proxy, and without HTTP/2, whose idle connections have no bound.
func newPool(dial func(context.Context, string, string) (net.Conn, error)) *http.Transport {
	return &http.Transport{
		DialContext: dial, TLSHandshakeTimeout: connectTimeout, DisableCompression: true, MaxResponseHeaderBytes: responseBytesMax,
		MaxIdleConns: poolIdleMax, MaxIdleConnsPerHost: poolIdleMax, IdleConnTimeout: poolIdleTimeout,
	}
}

// Request is one try of a delivery.
type Request struct {
	URL    string
	ID     string      // the same in each try, and without a full stop; for Idempotency-Key and Webhook-Id
	Header http.Header // Post adds to it; nil: the body is JSON
	Body   []byte

	Secret, OldSecret string // each signs, unless it is empty
	Receipt           string // with ReceiptRequired, a 2xx counts only with the ID in HeaderReceipt
}

// Post sends a request. An answer other than 2xx is a *StatusError.
func (s *Sender) Post(ctx context.Context, r Request) error {
	err := s.post(ctx, r)
	if s.config.OnPrivate != nil && errors.Is(err, errNotPublic) {
		s.config.OnPrivate()
	}
	return err
}

func (s *Sender) post(ctx context.Context, r Request) error {
	transport, err := s.transportFor(r.URL)
	if err != nil {
		return err
	}

	if r.Header == nil {
		r.Header = http.Header{"Content-Type": {"application/json"}}
	}
	r.Header.Set("Idempotency-Key", r.ID)
	if err := r.sign(time.Now()); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, postTimeout)
	defer cancel()
	var answered atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotFirstResponseByte: func() { answered.Store(true) }})
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.URL, bytes.NewReader(r.Body))
	if err != nil {
		return errURL
	}
	request.Header = r.Header
	if user := request.URL.User; user != nil {
		password, _ := user.Password()
		request.SetBasicAuth(user.Username(), password)
	}

	// Use the transport directly, because an http.Client would put URLs into its errors.
	response, err := transport.RoundTrip(request)
	if err != nil && answered.Load() {
		// The error may quote the receiver's answer, so it is replaced.
		return cmp.Or(ctx.Err(), fmt.Errorf("the receiver's answer is not valid HTTP, or its headers have exceeded %d bytes", responseBytesMax))
	}
	if err != nil {
		return err
	}

	response.Body = cmp.Or[io.ReadCloser](response.Body, http.NoBody) // as http.Client allows
	defer response.Body.Close()
	if response.StatusCode != http.StatusSwitchingProtocols { // whose body ignores the timeout
		defer time.AfterFunc(bodyTimeout, cancel).Stop()
		_, _ = io.CopyN(io.Discard, response.Body, responseBytesMax) // only the status and the headers count
	}

	if response.StatusCode/100 != 2 {
		return newStatusError(response)
	}
	return r.checkAnswer(response.Header)
}
