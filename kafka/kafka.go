// Package kafka lets the sources and sinks of a server use Kafka. It contains a client, which is large, so
// a program opts in:
//
//	server.Main(app, kafka.Brokers())
//
// Invariants:
//
//  1. A source reads only committed records, from a position that Holdfast stores. It joins no consumer
//     group, and copies its position to the group holdfast-NAME for monitors.
//  2. A sink waits for all replicas, and creates no topic. For exactly-once delivery it uses the
//     transactional id and the group holdfast.sink.NAME.
//
// The guide is docs/guide/how-to/brokers.md.
package kafka

import (
	driver "github.com/holdfast-io/holdfast/internal/frontend/kafka"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/server"
)

// Brokers returns the option that lets a server use brokers with the scheme kafka://. Pass it to
// server.Main, or call it with the Config for server.New.
func Brokers() server.Option {
	return func(c *server.Config) {
		if c.Drivers == nil {
			c.Drivers = map[string]broker.Driver{}
		}
		c.Drivers["kafka"] = driver.Open
	}
}
