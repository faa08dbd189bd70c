package server

import (
	"context"
	"strings"

	"github.com/holdfast-io/holdfast/internal/frontend/table"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/viewsink"
)

// This file gives the sinks of views their databases, and a way to the partitions.

func isDatabase(address string) bool {
	scheme, _, _ := strings.Cut(strings.TrimSpace(address), "://")
	return scheme == "postgres" || scheme == "postgresql"
}

// addDatabase adds a database for sinks. With the driver of outboxes, it is also a broker for sources.
func (c *connections) addDatabase(name, address string, outbox broker.Driver) error {
	database, err := table.Open(address, passwordIn)
	if err != nil {
		return err
	}
	c.Databases[name] = database
	if outbox == nil {
		return nil
	}
	conn, err := outbox(broker.Config{URL: address, PasswordIn: passwordIn})
	if err == nil {
		c.Brokers[name] = conn
	}
	return err
}

func (c *connections) newViewSinks() program.Program {
	return viewsink.New(viewsink.Config{Brokers: c.Brokers, Databases: c.Databases, Restored: c.Restored,
		Door: func(ctx context.Context, r *msg.Request) msg.Reply { return c.door(ctx, r) }})
}

// doWhenReady makes a request of the server's own. It passes by the gate, which would count it.
func (s *Server) doWhenReady(ctx context.Context, r *msg.Request) msg.Reply {
	select {
	case <-s.ready:
		return s.gate.door.Do(ctx, r)
	case <-ctx.Done():
		return msg.Reply{Err: refusals[phaseStarting]}
	}
}
