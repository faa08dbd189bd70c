package client

import (
	"context"
	"crypto/tls"
	"strings"
)

// WithToken logs in with a token of "holdfast token add" or of an OpenID Connect provider. An
// address beyond loopback without a scheme then means https. An empty token has no effect.
func WithToken(token string) HTTPOption {
	if token == "" {
		return func(*httpConn) {}
	}
	token = strings.Clone(token)
	return WithTokenSource(func(context.Context) (string, error) { return token, nil })
}

// WithTokenSource is [WithToken] for tokens that change. The connection calls source for each
// attempt, concurrently. Its error fails the request with the code unauthenticated.
func WithTokenSource(source func(context.Context) (string, error)) HTTPOption {
	return func(c *httpConn) { c.login.Token = source }
}

// WithTLS sets the authorities of the server's certificate, or a client certificate. An address
// without a scheme then means https. A client of [WithHTTPClient] keeps its own configuration.
func WithTLS(config *tls.Config) HTTPOption { return func(c *httpConn) { c.login.TLS = config } }
