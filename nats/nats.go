// Package nats adds NATS JetStream to the brokers of a server's sources and sinks. It contains the client of
// NATS, so a program opts in:
//
//	server.Main(app, nats.Brokers())
//
// A source names a stream, and a sink a subject. The guide is docs/guide/how-to/brokers.md.
//
// Invariants:
//
//  1. A source reads from the sequence that Holdfast has stored. It stops if the stream has deleted its oldest
//     unread messages, or was created again.
//  2. A sink writes at least once, in the order of each key. The stream drops the repeats within its window
//     for duplicates.
package nats

import (
	driver "github.com/holdfast-io/holdfast/internal/frontend/nats"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/server"
)

// Brokers returns the option that lets a server use brokers whose URLs begin with nats://. Pass it to
// server.Main, or call it with the Config for server.New.
func Brokers() server.Option {
	return func(c *server.Config) {
		if c.Drivers == nil {
			c.Drivers = map[string]broker.Driver{}
		}
		c.Drivers["nats"] = driver.Open
	}
}
