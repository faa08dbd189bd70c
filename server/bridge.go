package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file gives frontends the brokers that have their topics.

// checkFrontends returns an error for each frontend whose broker cannot serve it.
func (c *connections) checkFrontends(list []Frontend) (err error) {
	for _, f := range list {
		switch f := f.(type) {
		case karFrontend:
			err = errors.Join(err, c.checkBridge("KARConfig.Broker (--kar-broker)", f.config.Broker, true))
		case cloudstateFrontend:
			err = errors.Join(err, c.checkBridge("CloudstateConfig.Broker (--cloudstate-broker)", f.config.Broker, false))
		}
	}
	return err
}

func (c *connections) checkBridge(option, name string, administers bool) error {
	switch conn := c.Brokers[name]; {
	case name == "":
	case msg.ValidName(name) != nil: // it may be a URL with a password
		return fmt.Errorf("%s is no name: want the NAME of a --broker NAME=URL", option)
	case c.Databases[name] != nil:
		return fmt.Errorf("%s: broker %s is a database: name a Kafka or a NATS", option, name)
	case conn == nil:
		return fmt.Errorf("%s: the server has no broker %s: add --broker %s=URL", option, name, name)
	case administers && !conn.Traits().Administers:
		return fmt.Errorf("%s: broker %s cannot create and delete topics: name a Kafka", option, name)
	}
	return nil
}

// lendTo lets a frontend use the brokers.
func (c *connections) lendTo(f Frontend) {
	switch f := f.(type) {
	case karFrontend:
		if f.config.Broker != "" {
			f.UseBroker(guardedBroker{c.Brokers[f.config.Broker], c})
		}
	case cloudstateFrontend:
		f.UseBrokers(f.config.Broker)
	}
}

// guardedBroker keeps a server with held data from changing the topics of its original.
type guardedBroker struct {
	broker.Conn
	of *connections
}

// CreateTopic implements broker.Conn.
func (b guardedBroker) CreateTopic(ctx context.Context, name string, partitions, replicas int, settings ...broker.Setting) (bool, error) {
	if err := b.of.refuseChange(ctx); err != nil {
		return false, err
	}
	return b.Conn.CreateTopic(ctx, name, partitions, replicas, settings...)
}

// DeleteTopic implements broker.Conn.
func (b guardedBroker) DeleteTopic(ctx context.Context, name string) (bool, error) {
	if err := b.of.refuseChange(ctx); err != nil {
		return false, err
	}
	return b.Conn.DeleteTopic(ctx, name)
}
