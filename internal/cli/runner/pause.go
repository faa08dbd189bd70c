package runner

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// PauseHelp describes the flag for Config.Pause.
const PauseHelp = "after SIGTERM, serve for this time, or until the application closes its port"

// lookEvery is how often a pause tries the port of the application.
const lookEvery = 100 * time.Millisecond

// pause waits for Config.Pause, or until the application has closed its port. A mere client never had one.
func (c *Config) pause(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.Pause)
	defer cancel()
	listened := c.tryPort(ctx) == nil
	if c.Pausing != nil {
		c.Pausing(ctx)
	}
	for retry.Sleep(ctx, lookEvery) {
		if listened && errors.Is(c.tryPort(ctx), syscall.ECONNREFUSED) {
			return
		}
	}
}

func (c *Config) tryPort(ctx context.Context) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", c.Address)
	if err != nil {
		return err
	}
	return conn.Close()
}
