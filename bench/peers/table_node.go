//go:build linux

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net"
	"net/rpc"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"time"
)

// checkMax is the time in which a follower has to catch up after a measurement.
const checkMax = time.Minute

// table is the replicated state. Each value begins with its version.
type table map[string][]byte

// put stores a value, and returns the version of the one before it.
func (t table) put(key string, value []byte) (before uint64) {
	if old := t[key]; old != nil {
		before = binary.BigEndian.Uint64(old)
	}
	t[key] = value
	return before
}

// digest depends on all keys and values, and not on their order.
func (t table) digest() (sum uint64) {
	for key, value := range t {
		sum += entryDigest(key, value)
	}
	return sum
}

func entryDigest(key string, value []byte) uint64 {
	return uint64(crc32.Update(crc32.ChecksumIEEE([]byte(key)), crc32.IEEETable, value))
}

// tableReplica is one node of a library.
type tableReplica interface {
	// put returns when a majority has synced the command. It does not keep the value.
	put(key string, value []byte) (before uint64, err error)
	digest() (uint64, error)
	status() (leads bool, term uint64, err error)
}

// serveTable returns the main function of a node. Its arguments are its place, its directory, the address for the
// measuring process, and the addresses of all nodes.
func serveTable(open func(place int, directory string, peers []string) (tableReplica, error)) func([]string) error {
	return func(arguments []string) error {
		place, err := strconv.Atoi(arguments[0])
		if err != nil {
			return err
		}
		replica, err := open(place, arguments[1], arguments[3:])
		if err != nil {
			return err
		}
		listener, err := net.Listen("tcp", arguments[2])
		if err != nil {
			return err
		}
		if err := rpc.Register(&TableNode{replica: replica}); err != nil {
			return err
		}
		rpc.Accept(listener)
		return errors.New("the listener has ended")
	}
}

// TableNode has the methods that the measuring process calls, one at a time.
type TableNode struct {
	replica  tableReplica
	versions []uint64 // by key, as its caller has written them
}

// Load describes a measurement. It lasts for Duration, and until each key was written Overwrites times.
type Load struct {
	Keys, ValueBytes, Callers, Overwrites int
	Duration                              time.Duration
}

// LoadResult has the figures that the callers see.
type LoadResult struct {
	Operations int     `json:"operations"`
	Rate       float64 `json:"ops_per_second"`
	P50        float64 `json:"p50_ms"`
	P99        float64 `json:"p99_ms"`
	Longest    float64 `json:"longest_ms"`
	Terms      uint64  `json:"elections"`
	Digest     uint64  `json:"-"` // of the table that the acknowledged puts make
}

// Leads reports whether this node leads.
func (n *TableNode) Leads(_ bool, leads *bool) (err error) {
	*leads, _, err = n.replica.status()
	return err
}

// LiveHeap returns the bytes that the node's heap needs.
func (n *TableNode) LiveHeap(_ bool, bytes *uint64) error { //nolint:unparam // package rpc needs this signature
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its items through one collection
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	*bytes = memory.HeapAlloc
	return nil
}

// Load runs callers, each of which writes its own keys in turn.
func (n *TableNode) Load(load Load, result *LoadResult) error {
	if n.versions == nil {
		n.versions = make([]uint64, load.Keys)
	}
	_, firstTerm, err := n.replica.status()
	if err != nil {
		return err
	}

	latencies, failures := make([][]time.Duration, load.Callers), make([]error, load.Callers)
	began := time.Now()
	var callers sync.WaitGroup
	for caller := range load.Callers {
		callers.Go(func() { latencies[caller], failures[caller] = n.call(load, caller, began) })
	}
	callers.Wait()
	elapsed := time.Since(began)
	if i := slices.IndexFunc(failures, func(err error) bool { return err != nil }); i >= 0 {
		return failures[i]
	}

	all := slices.Concat(latencies...)
	slices.Sort(all)
	count := len(all)
	_, lastTerm, err := n.replica.status()
	*result = LoadResult{
		Operations: count, Rate: float64(count) / elapsed.Seconds(), Terms: lastTerm - firstTerm,
		P50: milliseconds(all[count/2]), P99: milliseconds(all[count*99/100]), Longest: milliseconds(all[count-1]),
	}
	value := make([]byte, load.ValueBytes)
	for key, version := range n.versions {
		fillValue(value, key, version)
		result.Digest += entryDigest(strconv.Itoa(key), value)
	}
	return err
}

// call is one caller. It checks that each put replaces its previous one.
func (n *TableNode) call(load Load, caller int, began time.Time) (latencies []time.Duration, err error) {
	value := make([]byte, load.ValueBytes)
	for pass := 0; ; pass++ {
		for key := caller; key < load.Keys; key += load.Callers {
			fillValue(value, key, n.versions[key]+1)
			asked := time.Now()
			if pass >= load.Overwrites && asked.Sub(began) >= load.Duration && len(latencies) > 0 {
				return latencies, nil
			}

			before, err := n.replica.put(strconv.Itoa(key), value)
			if err != nil {
				return nil, err
			}
			if before != n.versions[key] {
				return nil, fmt.Errorf("key %d had the version %d, want %d", key, before, n.versions[key])
			}
			n.versions[key]++
			latencies = append(latencies, time.Since(asked))
		}
	}
}

// noise supplies the bytes of values, which cost little to make and differ between keys and versions.
var noise = sync.OnceValue(func() []byte {
	b := make([]byte, 64<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
})

func fillValue(value []byte, key int, version uint64) {
	copy(value, noise()[(key*31+int(version)*1009)%(len(noise())-len(value)):])
	binary.BigEndian.PutUint64(value, version)
}

// Check waits until this node's table has a digest.
func (n *TableNode) Check(want uint64, _ *bool) error {
	for end := time.Now().Add(checkMax); ; time.Sleep(settleStep) {
		got, err := n.replica.digest()
		if err != nil || got == want {
			return err
		}
		if time.Now().After(end) {
			return fmt.Errorf("the table has the digest %x after %v, want %x", got, checkMax, want)
		}
	}
}
