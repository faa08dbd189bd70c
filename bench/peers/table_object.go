//go:build linux

package main

import (
	"context"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/object"
)

var holdfastObject = system{name: "holdfast-object", note: "object.Start with its defaults, TLS and snapshots", serve: serveTable(openObject)}

type tableCommand struct {
	Key   string
	Value []byte
}

type objectReplica struct {
	node *object.Node[table, tableCommand, uint64]
}

func openObject(place int, directory string, peers []string) (tableReplica, error) {
	network := live.Config{Self: replica.ID(place + 1), Dir: directory, Peers: map[replica.ID]string{}}
	for i, address := range peers {
		network.Peers[replica.ID(i+1)] = address
	}
	put := func(t *table, c tableCommand) uint64 {
		if *t == nil {
			*t = table{}
		}
		return t.put(c.Key, c.Value)
	}
	node, err := object.Start(network, object.Config{}, put, func(t *table, _ tableCommand) uint64 { return t.digest() })
	return objectReplica{node}, err
}

func (r objectReplica) put(key string, value []byte) (uint64, error) {
	return r.node.Do(context.Background(), tableCommand{key, value})
}

func (r objectReplica) digest() (uint64, error) {
	return r.node.Read(context.Background(), tableCommand{})
}

func (r objectReplica) status() (leads bool, term uint64, err error) {
	status, err := r.node.Status(context.Background())
	return status.Leading, status.Term, err
}
