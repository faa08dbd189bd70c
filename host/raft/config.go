package raft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/bind"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
)

const (
	// HeartbeatDefault is the default of Config.Heartbeat.
	HeartbeatDefault = 50 * time.Millisecond

	// heartbeatMax bounds Config.Heartbeat, so that its multiples fit into a Duration.
	heartbeatMax = 24 * time.Hour
	// partitionsDefault is also the default of a single server.
	partitionsDefault = 64
)

// Config configures a Replica. Dir and Replicas are required.
type Config struct {
	// Dir is the directory of the replica. Open creates it if it does not exist.
	Dir string
	// Release names the release of Holdfast in the Status of all replicas.
	Release string
	// Replicas has the addresses of the replicas, this one included. The first three or five have
	// the IDs 1, 2, 3 and so on, and need the same list: "a:7071,b:7071,c:7071". A list for a
	// replica that joins later names the IDs: "1=a:7071,3=c:7071,4=d:7071".
	Replicas string
	// Advertise is the address of this replica in the list; it then listens on all interfaces. By
	// default, a new replica takes the first address on which it can listen.
	Advertise string
	// Partitions is the number of partitions. The default is that of the existing data, or 64.
	Partitions int
	// Heartbeat is the time between two heartbeats. A leader is replaced after 7 to 10 missing
	// ones, so 7 must take longer than the slowest sync of a disk.
	Heartbeat time.Duration
	// LockWait is that of embedded.Config.
	LockWait time.Duration
	// KeyCheck must accept the data in Dir, or Open fails. For later data, see Replica.KeyErr. It may
	// be nil.
	KeyCheck host.KeyCheck
	// Logger gets messages for operators; default slog.Default().
	Logger *slog.Logger

	// Listen and Dial open the connections between replicas; default those of package net.
	Listen func(ctx context.Context, network, address string) (net.Listener, error)
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)

	// Tests make these small.
	copy          embedded.Config
	disk          host.Log
	snapshotBytes int
	knows         int // the newest format that it reports to other replicas
	room          func(host.Log) error
	now           func() time.Time // the machine's clock, as it reports it
}

func (c Config) withDefaults() Config {
	c.Heartbeat = cmp.Or(c.Heartbeat, HeartbeatDefault)
	c.Logger = cmp.Or(c.Logger, slog.Default())
	c.knows = cmp.Or(c.knows, msg.FormatNewest)
	c.copy.LockWait = c.LockWait
	c.copy.Logger = c.Logger
	if c.room == nil {
		c.room = host.Log.Room
	}
	if c.now == nil {
		c.now = time.Now
	}
	if c.Listen == nil {
		c.Listen = new(net.ListenConfig).Listen
	}
	return c
}

// Validate returns an error if the configuration is invalid.
func (c Config) Validate() error {
	_, err := c.peers()
	return err
}

// Key returns the public key of the replica in a directory, and creates it if there is none. With the
// address KEY@HOST:PORT, no other process can take the place of the replica at its first start.
func Key(dir string) (string, error) {
	if _, err := findLabel(dir); err != nil {
		return "", err
	}
	return live.Key(filepath.Join(dir, raftName))
}

// peers returns the list of a valid configuration.
func (c Config) peers() (peers, error) {
	list, err := live.ParsePeers(c.Replicas)
	switch {
	case err != nil:
		return nil, err
	case len(list) < 3:
		return nil, fmt.Errorf("%q is too short to survive a failure: name three or five replicas", c.Replicas)
	case !peers(list).areFirst() && !strings.Contains(c.Replicas, "="):
		return nil, fmt.Errorf("%q has %d replicas: name three or five, or give the ID of one that joins, as in 4=d:7071", c.Replicas, len(list))
	case c.Advertise != "" && peers(list).find(c.Advertise) == 0:
		return nil, fmt.Errorf("the advertised address %s is not in %q: use one of the list", c.Advertise, c.Replicas)
	case c.Dir == "":
		return nil, errors.New("the directory is empty: a replica needs one")
	case c.Heartbeat != 0 && c.Heartbeat < time.Millisecond:
		return nil, fmt.Errorf("the heartbeat is %v: want at least 1ms", c.Heartbeat)
	case c.Heartbeat > heartbeatMax:
		return nil, fmt.Errorf("the heartbeat is %v: want at most %v", c.Heartbeat, heartbeatMax)
	}
	return list, nil
}

// peers has the addresses of replicas, in the form of live.Config.Peers.
type peers map[replica.ID]string

func (p peers) ids() []replica.ID { return slices.Sorted(maps.Keys(p)) }

// areFirst reports whether the replicas can begin a new log.
func (p peers) areFirst() bool {
	return (len(p) == 3 || len(p) == 5) && int(slices.Max(p.ids())) == len(p)
}

// find returns the replica with an address; 0 if there is none.
func (p peers) find(address string) (found replica.ID) {
	for id, listed := range p {
		if withoutKey(listed) == address {
			found = max(found, id)
		}
	}
	return found
}

func withoutKey(address string) string { return address[strings.LastIndex(address, "@")+1:] }

// listen opens the port of this replica and returns its ID. Known is the ID in the directory, or 0.
func (c Config) listen(ctx context.Context, list peers, known replica.ID) (replica.ID, net.Listener, error) {
	candidates := list.ids()
	if self := cmp.Or(list.find(c.Advertise), known); self != 0 {
		if known != 0 && self != known || list[self] == "" {
			return 0, nil, fmt.Errorf("%w: the directory is that of replica %d: give its address as %d=HOST:PORT, or use an empty directory",
				host.ErrIncompatible, known, known)
		}
		candidates = []replica.ID{self}
	}
	open := bind.Own
	if c.Advertise != "" {
		open = bind.Advertised
	}
	var failures []string
	for _, id := range candidates {
		listener, err := open(ctx, c.Listen, withoutKey(list[id]))
		if err == nil {
			return id, listener, nil
		}
		failures = append(failures, err.Error())
	}
	return 0, nil, fmt.Errorf("listen for other replicas: %s: free the port, or name this machine's address in the list with --advertise",
		strings.Join(failures, "; "))
}
