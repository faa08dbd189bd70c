// Package attempt calls services over HTTP.
//
// Invariants:
//
//  1. An attempt has at most one batch that its run has not accepted.
//  2. No goroutine and no watcher of an attempt outlasts Perform.
package attempt

import (
	"context"
	"crypto/ed25519"
	"io"
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/remote/pool"
	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Config configures a Client. The server has applied the defaults.
type Config struct {
	Find       func(ctx context.Context, id, service, handler string) (*registry.Deployment, *registry.Handler, *msg.Error)
	CheckURL   func(address string) error
	Kinds      []msg.Kind         // of the Go application, without hidden ones
	Key        ed25519.PrivateKey // nil: requests are not signed
	Inactivity time.Duration      // 0: the request ends after the replay
	Abort      time.Duration
}

// Client has the connections of a server to its deployments. It is safe for concurrent use.
type Client struct{}

// New returns a Client. It opens nothing yet.
func New(c Config) *Client { panic("unbuilt") }

// Send checks the address, signs, and sends a request with the deployment's headers: GET without a body, else POST.
// It reads only URI, Headers and HTTP1 of the deployment, and follows no redirect.
func (c *Client) Send(ctx context.Context, d *registry.Deployment, path string, h http.Header, body io.Reader) (*http.Response, error) {
	panic("unbuilt")
}

// Perform runs one attempt.
func (c *Client) Perform(ctx context.Context, d pool.Door, t *msg.TaskRun) *msg.TaskOutcome {
	panic("unbuilt")
}

// Close closes the idle connections.
func (c *Client) Close() { panic("unbuilt") }

// KeyID returns the name of a key that users give to their SDK.
func KeyID(key ed25519.PrivateKey) string { panic("unbuilt") }
