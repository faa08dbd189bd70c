package attempt

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/big"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/proxied"
	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

const (
	// streamsMax bounds the open attempts of one node at one deployment, so that a silent one cannot take all connections.
	// Those on a retired route do not count: they would stop the deployment until their abort timeout.
	streamsMax = 1024
	// headerBytesMax bounds the headers of a service's answer. Those of the SDKs have about 200 bytes.
	headerBytesMax = 64 << 10

	connectTimeout = 10 * time.Second // three lost packets
	idleHTTP1      = 4 * time.Second  // of a connection; Node and Hypercorn close theirs after 5 seconds, unannounced
	idleHTTP2      = 90 * time.Second // as in net/http
	signatureSkew  = time.Minute      // between our clock and the service's; the SDKs allow none
)

// Config configures a Client. The server has applied the defaults.
type Config struct {
	Find       func(ctx context.Context, id, service, handler string) (*registry.Deployment, *registry.Handler, *msg.Error)
	Claim      func(ctx context.Context, in *invoke.Input, held registry.Held) (*msg.LimitClaim, *msg.Error) // see registry.Follower.MissingClaim; may be nil
	Newest     func(invoke.Target) string                                                                    // see registry.Follower.Newest; may be nil
	CheckURL   func(address string) error
	Kinds      []msg.Kind         // of the Go application, without hidden ones
	Key        ed25519.PrivateKey // nil: requests are not signed
	Inactivity time.Duration      // 0: the request ends after the replay
	Abort      time.Duration
	Retry      Policy
	Transport  http.RoundTripper // replaces the connections of the Client; may be nil
	Now        func() time.Time  // the server's clock; default time.Now
}

// Client has the connections of a server to its deployments. It is safe for concurrent use.
type Client struct {
	config      Config
	http1       *http.Transport
	http2       *routes
	tokenHeader string   // the first part of each signature
	slots       sync.Map // *slots by the URI of a deployment that has had an attempt
	streams     sync.Map // the keys are the open *stream
}

// slots bounds the streams of a deployment.
type slots struct {
	held   chan struct{}
	wanted chan struct{} // from attempts without a slot to quiet ones, which may be waiting for them
}

// New returns a Client. It opens nothing yet.
func New(c Config) *Client {
	if c.Now == nil {
		c.Now = time.Now
	}
	client := &Client{config: c, http1: newTransport(true, idleHTTP1), http2: &routes{period: lifePeriod, byURI: map[string]*route{}}}
	if c.Key != nil {
		client.tokenHeader = base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"typ":"JWT","alg":"EdDSA","kid":%q}`, KeyID(c.Key)))
	}
	return client
}

func newTransport(http1 bool, idleTimeout time.Duration) *http.Transport {
	var p http.Protocols
	p.SetHTTP1(http1)
	p.SetHTTP2(!http1)
	p.SetUnencryptedHTTP2(!http1)
	return &http.Transport{Protocols: &p, DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext, TLSHandshakeTimeout: connectTimeout,
		IdleConnTimeout: idleTimeout, MaxIdleConnsPerHost: streamsMax, MaxResponseHeaderBytes: headerBytesMax}
}

// Send checks the address, signs, and sends a request with the deployment's headers: GET without a body, else POST.
// It reads only URI, Headers and HTTP1 of the deployment, and follows no redirect.
func (c *Client) Send(ctx context.Context, d *registry.Deployment, path string, h http.Header, body io.Reader) (*http.Response, error) {
	via := c.http2.enter(d.URI)
	defer c.http2.leave(via)
	return c.send(ctx, via, d, path, h, body)
}

func (c *Client) send(ctx context.Context, via *route, d *registry.Deployment, path string, h http.Header, body io.Reader) (*http.Response, error) {
	if err := c.config.CheckURL(d.URI + path); err != nil {
		return nil, err
	}

	r, err := http.NewRequestWithContext(ctx, http.MethodPost, d.URI+path, body)
	if err != nil {
		return nil, errors.New("invalid url of a deployment") // err may quote a password
	}
	switch b := body.(type) {
	case nil:
		r.Method = http.MethodGet
	case *request:
		r.ContentLength = b.length
	}

	if password, ok := r.URL.User.Password(); ok {
		r.SetBasicAuth(r.URL.User.Username(), password)
	}
	proxied.AskPlain(r.Header)
	for name, value := range d.Headers {
		r.Header.Set(name, value)
	}
	r.Host = r.Header.Get("Host")
	maps.Copy(r.Header, h)
	if c.config.Key != nil {
		r.Header.Set("X-Restate-Signature-Scheme", "v1")
		r.Header.Set("X-Restate-Jwt-V1", c.sign(path, time.Now()))
	}

	if c.config.Transport != nil {
		return c.config.Transport.RoundTrip(r)
	}
	if d.HTTP1 {
		return c.http1.RoundTrip(r)
	}
	return via.transport.RoundTrip(r)
}

// sign returns a JWT for a path, which is ASCII.
func (c *Client) sign(path string, now time.Time) string {
	claims := fmt.Appendf(nil, `{"aud":%q,"iat":%d,"nbf":%d,"exp":%d}`, path, now.Unix(), now.Add(-signatureSkew).Unix(), now.Add(signatureSkew).Unix())
	text := c.tokenHeader + "." + base64.RawURLEncoding.EncodeToString(claims)
	return text + "." + base64.RawURLEncoding.EncodeToString(ed25519.Sign(c.config.Key, []byte(text)))
}

func (c *Client) slotsOf(d *registry.Deployment) *slots {
	s, ok := c.slots.Load(d.URI)
	if !ok {
		s, _ = c.slots.LoadOrStore(d.URI, &slots{held: make(chan struct{}, streamsMax), wanted: make(chan struct{})})
	}
	return s.(*slots)
}

// Close cuts the streams that are left, and closes the idle connections. The caller has ended the attempts.
func (c *Client) Close() {
	for key := range c.streams.Range {
		s := key.(*stream)
		s.cut()
		<-s.done
	}
	c.http1.CloseIdleConnections()
	c.http2.retireAll()
}

// KeyID returns the name of a key that users give to their SDK. It is empty without a key.
func KeyID(key ed25519.PrivateKey) string {
	if key == nil {
		return ""
	}
	return "publickeyv1_" + base58(key.Public().(ed25519.PublicKey))
}

func base58(b []byte) (text string) {
	const digits = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"
	if len(b) > 0 && b[0] == 0 {
		return "1" + base58(b[1:])
	}
	for n, digit := new(big.Int).SetBytes(b), new(big.Int); n.Sign() > 0; {
		n.DivMod(n, big.NewInt(58), digit)
		text = string(digits[digit.Int64()]) + text
	}
	return text
}
