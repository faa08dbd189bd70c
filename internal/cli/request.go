package cli

import (
	"context"
	"errors"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// connection is the one client through which the commands reach the server.
type connection interface {
	client.Conn
	operations.Sender
}

// connect sets the connection, which dials on its first request.
func (c *commands) connect() {
	c.conn = client.HTTP(c.server, client.RetryFor(retryFor), client.WithHTTPClient(c.http)).(connection)
}

// invoke sends a request to the server and returns the reply.
func (c *commands) invoke(ctx context.Context, r client.Request) (client.Reply, error) {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	r.Exact = true // otherwise the server would ignore a misspelt field
	return c.conn.Invoke(ctx, r)
}

// exchange is invoke for any operation of the table. It returns the body of the answer.
func (c *commands) exchange(ctx context.Context, r operations.Request) ([]byte, error) {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	return c.conn.Send(ctx, r)
}

// advisedError is an error with advice for the user.
type advisedError struct {
	error
	advice string
}

func (e *advisedError) Unwrap() error { return e.error }

// adviseOnTarget adds advice to an error that says that the target of a request is unknown or invalid.
func adviseOnTarget(err error, advice string) error {
	if failed, ok := errors.AsType[*client.Error](err); ok && (failed.Code == msg.CodeNotFound || failed.Code == msg.CodeInvalidArgument) {
		return &advisedError{err, advice}
	}
	return err
}
