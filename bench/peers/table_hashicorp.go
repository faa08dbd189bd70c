//go:build linux

package main

import (
	"bufio"
	"encoding/gob"
	"errors"
	"io"
	"maps"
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
	hashicorpBatchEntries = 1024 // the most that it accepts
	hashicorpCacheEntries = 4096
)

var hashicorpWAL = system{
	name: "hashicorp-wal", peer: true, note: "no TLS, and no snapshot in its first two minutes",
	modules: []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-wal"},
	serve:   serveHashicorp(func(directory string) (hashicorpStore, error) { return wal.Open(directory) }),
}

var hashicorpBolt = system{
	name: "hashicorp-bolt", peer: true, note: hashicorpWAL.note,
	modules: []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb/v2", "go.etcd.io/bbolt"},
	serve: serveHashicorp(func(directory string) (hashicorpStore, error) {
		options := &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType}
		return raftboltdb.New(raftboltdb.Options{Path: filepath.Join(directory, "raft.db"), BoltOptions: options})
	}),
}

type hashicorpStore interface {
	raft.LogStore
	raft.StableStore
}

// hashicorpReplica is a node with its state machine. A command is the length of its key, the key and the value.
type hashicorpReplica struct {
	raft *raft.Raft

	mu    sync.Mutex
	table table
}

var _ raft.BatchingFSM = (*hashicorpReplica)(nil)

func serveHashicorp(openStore func(directory string) (hashicorpStore, error)) func([]string) error {
	return serveTable(func(place int, directory string, peers []string) (tableReplica, error) {
		if err := os.Mkdir(directory, 0o755); err != nil {
			return nil, err
		}
		store, err := openStore(directory)
		if err != nil {
			return nil, err
		}
		return openHashicorp(store, place, directory, peers)
	})
}

func openHashicorp(store hashicorpStore, place int, directory string, peers []string) (tableReplica, error) {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(strconv.Itoa(place))
	config.LogLevel = "WARN"
	config.BatchApplyCh = true
	config.MaxAppendEntries = hashicorpBatchEntries

	cache, cacheErr := raft.NewLogCache(hashicorpCacheEntries, store)
	snapshots, snapshotsErr := raft.NewFileSnapshotStore(directory, 1, os.Stderr)
	transport, transportErr := raft.NewTCPTransport(peers[place], nil, 3, 10*time.Second, os.Stderr)
	if err := errors.Join(cacheErr, snapshotsErr, transportErr); err != nil {
		return nil, err
	}

	r := &hashicorpReplica{table: table{}}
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
		}
	}
	return results
}

// Snapshot implements raft.FSM. Values never change, so the snapshot shares them.
func (r *hashicorpReplica) Snapshot() (raft.FSMSnapshot, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return hashicorpSnapshot(maps.Clone(r.table)), nil
}

// Restore implements raft.FSM.
func (r *hashicorpReplica) Restore(from io.ReadCloser) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.table = table{}
	for decoder := gob.NewDecoder(from); ; {
		var c tableCommand
		if err := decoder.Decode(&c); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		r.table[c.Key] = c.Value
	}
}

type hashicorpSnapshot table

// Persist implements raft.FSMSnapshot. The library closes or cancels the sink.
func (s hashicorpSnapshot) Persist(sink raft.SnapshotSink) error {
	buffer := bufio.NewWriterSize(sink, 1<<20)
	encoder := gob.NewEncoder(buffer)
	for key, value := range s {
		if err := encoder.Encode(tableCommand{key, value}); err != nil {
			return err
		}
	}
	return buffer.Flush()
}

// Release implements raft.FSMSnapshot.
func (hashicorpSnapshot) Release() {}
