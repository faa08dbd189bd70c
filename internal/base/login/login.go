// Package login has the credentials of clients: the command line, workers and package client.
//
// Invariants:
//
//  1. A token leaves the machine without TLS only for an address that begins with http://.
//  2. A token does not follow a redirect.
//  3. The files of a token and of a client certificate are read each time that they are needed.
package login

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/holdfast-io/holdfast/internal/base/proxied"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
)

// HeaderReason has an operator's reason for a request, percent-encoded.
const HeaderReason = "Holdfast-Reason"

// Login has the credentials of a client. Each field may be empty.
type Login struct {
	Token  func(context.Context) (string, error)
	TLS    *tls.Config
	Reason string // for the audit log
}

// IsLoopback reports whether a host, which may have a port, is localhost or a loopback address.
func IsLoopback(host string) bool {
	name := (&url.URL{Host: host}).Hostname()
	address, _ := netip.ParseAddr(name)
	return name == "localhost" || address.Unmap().IsLoopback()
}

// SharedName returns the name that the certificate of a node may have in place of its host, or "". Nodes
// that list each other by IP address share the certificate for the name of their server.
func SharedName(node, server string) string {
	_, nodeErr := netip.ParseAddr(node)
	_, serverErr := netip.ParseAddr(server)
	if nodeErr != nil || serverErr == nil {
		return ""
	}
	return server
}

// IsWrongName reports whether a handshake has failed because the certificate lacks the expected name.
// No request was sent then, so another name can be tried.
func IsWrongName(err error) bool {
	_, wrong := errors.AsType[x509.HostnameError](err)
	return wrong
}

// Addresses adds https:// to the addresses without a scheme that need it. Commas separate them.
func (l Login) Addresses(list string) string {
	addresses := strings.Split(list, ",")
	for i, address := range addresses {
		address = strings.TrimSpace(address)
		host, _, _ := strings.Cut(address, "/")
		if !strings.Contains(address, "://") && (l.TLS != nil || l.Token != nil && !IsLoopback(host)) {
			addresses[i] = "https://" + address
		}
	}
	return strings.Join(addresses, ",")
}

// ErrToken reports that a request was not sent, because there was no token.
var ErrToken = errors.New("get the token")

// AddTo adds the token and the reason to the header of a request.
func (l Login) AddTo(ctx context.Context, h http.Header) error {
	if l.Reason != "" {
		h.Set(HeaderReason, url.PathEscape(l.Reason))
	}
	if l.Token == nil {
		return nil
	}
	token, known := ctx.Value(tokenKey{}).(string)
	if !known {
		var err error
		if token, err = l.TokenNow(ctx); err != nil {
			return err
		}
	}
	h.Set("Authorization", "Bearer "+token)
	return nil
}

// TokenNow returns the token for one request, or "" if the login has none.
func (l Login) TokenNow(ctx context.Context) (string, error) {
	if l.Token == nil {
		return "", nil
	}
	token, err := l.Token(ctx)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrToken, err)
	}
	if token = strings.TrimSpace(token); strings.ContainsFunc(token, unicode.IsControl) {
		return "", fmt.Errorf("%w: it has several lines or control characters, want only the token", ErrToken)
	}
	return token, nil
}

type tokenKey struct{}

// WithToken returns the context of a request that has its result of TokenNow. AddTo does not ask again.
func WithToken(ctx context.Context, token string) context.Context {
	return context.WithValue(ctx, tokenKey{}, token)
}

// IsRejected reports whether a request was not sent, for a reason that a retry does not change.
func IsRejected(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || errors.Is(err, ErrToken) || errors.Is(err, http.ErrSchemeMismatch)
}

// Client returns an HTTP client with the credentials.
func (l Login) Client() *http.Client {
	const silence = 15 * time.Second // of a handshake, and of HTTP/2 before a ping, which may take as long
	return l.Wrap(&http.Client{Transport: plainTransport{&http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: l.TLS,
		TLSHandshakeTimeout: silence, HTTP2: &http.HTTP2Config{SendPingTimeout: silence},
	}}})
}

// plainTransport asks for answers that are not compressed. A proxy that compresses a stream would hold back its lines.
type plainTransport struct{ *http.Transport }

// RoundTrip implements http.RoundTripper.
func (t plainTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	proxied.AskPlain(r.Header)
	return t.Transport.RoundTrip(r)
}

// Wrap returns an HTTP client that is like c, sends the token and the reason, and follows only
// redirects that keep the request.
func (l Login) Wrap(c *http.Client) *http.Client {
	wrapped := *c
	wrapped.CheckRedirect = proxied.Redirects(c.CheckRedirect)
	if l.Token != nil || l.Reason != "" {
		wrapped.Transport = &transport{l, c}
	}
	return &wrapped
}

type transport struct {
	login Login
	inner *http.Client
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Response == nil { // not a redirect
		r = r.Clone(r.Context())
		if err := t.login.AddTo(r.Context(), r.Header); err != nil {
			return nil, err
		}
	}
	return cmp.Or(t.inner.Transport, http.DefaultTransport).RoundTrip(r)
}

// CloseIdleConnections serves http.Client.
func (t *transport) CloseIdleConnections() { t.inner.CloseIdleConnections() }

// Flags are the flags of a Login.
type Flags struct{ token, tokenFile, ca, cert, key string }

// Register adds the flags to a set.
func (f *Flags) Register(set *flag.FlagSet) {
	set.StringVar(&f.token, "token", "", "`token` for the server; flags are visible to other users, so prefer HOLDFAST_TOKEN")
	set.StringVar(&f.tokenFile, "token-file", "", "`file` with the token (environment: HOLDFAST_TOKEN_FILE)")
	set.StringVar(&f.ca, "tls-ca", "", "`file` with the CA certificate that signed the server's certificate (environment: HOLDFAST_TLS_CA)")
	set.StringVar(&f.cert, "client-cert", "", "`file` with a client certificate (environment: HOLDFAST_CLIENT_CERT)")
	set.StringVar(&f.key, "client-key", "", "`file` with the key of --client-cert (environment: HOLDFAST_CLIENT_KEY)")
}

// Login returns the credentials of the flags and, for missing ones, of the environment.
func (f Flags) Login(getenv func(string) string) (l Login, err error) {
	if f.token+f.tokenFile == "" {
		f.token, f.tokenFile = getenv("HOLDFAST_TOKEN"), getenv("HOLDFAST_TOKEN_FILE")
	}
	f.ca = cmp.Or(f.ca, getenv("HOLDFAST_TLS_CA"))
	f.cert = cmp.Or(f.cert, getenv("HOLDFAST_CLIENT_CERT"))
	f.key = cmp.Or(f.key, getenv("HOLDFAST_CLIENT_KEY"), f.cert)
	if f.token+f.tokenFile != "" {
		l.Token = f.readToken
	}
	if f.ca+f.key != "" {
		l.TLS, err = f.tlsConfig()
	}
	return l, err
}

func (f Flags) readToken(context.Context) (string, error) {
	if f.token != "" {
		return f.token, nil
	}
	text, err := textfile.Read(f.tokenFile)
	return string(text), err
}

func (f Flags) tlsConfig() (c *tls.Config, err error) {
	c = new(tls.Config)
	if f.ca != "" {
		text, err := textfile.Read(f.ca)
		if c.RootCAs = x509.NewCertPool(); !c.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("--tls-ca: %w", cmp.Or(err, errors.New("the file has no certificate in PEM")))
		}
	}
	if f.key != "" {
		c.GetClientCertificate = f.readCertificate
		_, err = f.readCertificate(nil)
	}
	return c, err
}

func (f Flags) readCertificate(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	chain, chainErr := textfile.Read(f.cert)
	key, keyErr := textfile.Read(f.key)
	pair, err := tls.X509KeyPair(chain, key)
	if err = cmp.Or(chainErr, keyErr, err); err != nil {
		return nil, fmt.Errorf("--client-cert and --client-key: %w", err)
	}
	return &pair, nil
}
