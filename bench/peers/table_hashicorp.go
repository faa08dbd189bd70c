//go:build linux

package main

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
	"go.etcd.io/bbolt"
)

// The settings of hashicorp/raft that differ from its defaults. README.md has the reasons.
const (
	hashicorpBatchEntries    = 1024 // the most that it accepts
	hashicorpCacheEntries    = 4096
	hashicorpTrailingEntries = 1 << 16 // behind a snapshot, so that a late follower needs none
)

var hashicorpWAL = system{
	name: "hashicorp-wal", peer: true, note: "no TLS; snapshots by Holdfast's rule",
	modules: []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-wal"},
	serve:   serveHashicorp(openWAL, true),
}

// hashicorpBare shows what the snapshots cost. Its log only grows, so it is in no ratio.
var hashicorpBare = system{
	name: "hashicorp-bare", note: "hashicorp-wal without snapshots; in no ratio",
	serve: serveHashicorp(openWAL, false),
}

func openWAL(directory string) (hashicorpStore, error) { return wal.Open(directory) }

var hashicorpBolt = system{
	name: "hashicorp-bolt", peer: true, note: hashicorpWAL.note,
	modules: []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb/v2", "go.etcd.io/bbolt"},
	serve: serveHashicorp(func(directory string) (hashicorpStore, error) {
		options := &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType}
		return raftboltdb.New(raftboltdb.Options{Path: filepath.Join(directory, "raft.db"), BoltOptions: options})
	}, true),
}

type hashicorpStore interface {
	raft.LogStore
	raft.StableStore
}

// hashicorpReplica is a node with its state machine. A command is the length of its key, the key and the value.
type hashicorpReplica struct {
	raft *raft.Raft

	mu       sync.Mutex
	table    table
	interval hashicorpInterval
}

var _ raft.BatchingFSM = (*hashicorpReplica)(nil)

func serveHashicorp(openStore func(directory string) (hashicorpStore, error), snapshots bool) func([]string) error {
	return serveTable(func(place int, directory string, peers []string) (tableReplica, error) {
		if err := os.Mkdir(directory, 0o755); err != nil {
			return nil, err
		}
		store, err := openStore(directory)
		if err != nil {
			return nil, err
		}
		r, err := openHashicorp(store, place, directory, peers)
		if err == nil && snapshots {
			go r.takeSnapshots()
		}
		return r, err
	})
}

func openHashicorp(store hashicorpStore, place int, directory string, peers []string) (*hashicorpReplica, error) {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(strconv.Itoa(place))
	config.LogLevel = "WARN"
	config.BatchApplyCh = true
	config.MaxAppendEntries = hashicorpBatchEntries
	config.TrailingLogs = hashicorpTrailingEntries
	config.SnapshotThreshold = math.MaxUint64 // see takeSnapshots

	cache, cacheErr := raft.NewLogCache(hashicorpCacheEntries, store)
	snapshots, snapshotsErr := raft.NewFileSnapshotStore(directory, 1, os.Stderr)
	transport, transportErr := raft.NewTCPTransport(peers[place], nil, 3, 10*time.Second, os.Stderr)
	if err := errors.Join(cacheErr, snapshotsErr, transportErr); err != nil {
		return nil, err
	}

	r := &hashicorpReplica{table: table{}, interval: hashicorpInterval{due: make(chan struct{}, 1)}}
	var err error
	if r.raft, err = raft.NewRaft(config, r, cache, store, snapshots, transport); err != nil || place > 0 {
		return r, err
	}
	var members raft.Configuration
	for i, address := range peers {
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(strconv.Itoa(i)), Address: raft.ServerAddress(address)})
	}
	return r, r.raft.BootstrapCluster(members).Error()
}

func (r *hashicorpReplica) put(key string, value []byte) (uint64, error) {
	command := make([]byte, 0, 1+len(key)+len(value))
	command = append(append(append(command, byte(len(key))), key...), value...)
	future := r.raft.Apply(command, 0)
	if err := future.Error(); err != nil {
		return 0, err
	}
	return future.Response().(uint64), nil
}

func (r *hashicorpReplica) digest() (uint64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.table.digest(), nil
}

func (r *hashicorpReplica) status() (leads bool, term uint64, err error) {
	return r.raft.State() == raft.Leader, r.raft.CurrentTerm(), nil
}

// Apply implements raft.FSM.
func (r *hashicorpReplica) Apply(entry *raft.Log) any { return r.ApplyBatch([]*raft.Log{entry})[0] }

// ApplyBatch implements raft.BatchingFSM. The table keeps the bytes of the entries, without a copy.
func (r *hashicorpReplica) ApplyBatch(entries []*raft.Log) []any {
	r.mu.Lock()
	defer r.mu.Unlock()
	results := make([]any, len(entries))
	for i, e := range entries {
		if e.Type == raft.LogCommand {
			end := 1 + int(e.Data[0])
			results[i] = r.table.put(string(e.Data[1:end]), e.Data[end:])
			r.interval.count(len(e.Data))
		}
	}
	return results
}
