//go:build linux

package main

import (
	"bytes"
	"strings"
	"sync"
	"testing"
)

// plainReplica is a table in memory. It passes each value through a function before it stores it.
type plainReplica struct {
	mu    sync.Mutex
	table table
	spoil func(value []byte)
}

func (r *plainReplica) put(key string, value []byte) (uint64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	value = bytes.Clone(value)
	r.spoil(value)
	return r.table.put(key, value), nil
}

func (r *plainReplica) digest() (uint64, error) { return r.table.digest(), nil }

func (*plainReplica) status() (leads bool, term uint64, err error) { return true, 1, nil }

func TestTableLoadFindsWrongValues(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func([]byte)
		right bool
	}{
		"a right table":   {func([]byte) {}, true},
		"a lost version":  {func(value []byte) { clear(value[:8]) }, false},
		"a changed value": {func(value []byte) { value[len(value)-1]++ }, false},
	} {
		replica := &plainReplica{table: table{}, spoil: c.spoil}
		var result LoadResult

		err := (&TableNode{replica: replica}).Load(Load{Keys: 100, Callers: 7, Overwrites: 2}, &result)

		right := err == nil && result.Operations == 200 && result.Digest == replica.table.digest()
		if right != c.right {
			t.Errorf("%s: got %+v and %v, want it to pass: %t", name, result, err, c.right)
		}
	}
}

func TestTableReportComparesWithTheBetterPeerOfEachRound(t *testing.T) {
	o, err := parse([]string{"--table", "--rounds", "2", "--cache", t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	r := &tableReport{}
	for system, rates := range map[string][]float64{"holdfast-object": {100, 100}, "hashicorp-wal": {200, 10}, "hashicorp-bolt": {10, 400}} {
		row := r.row(system, 1, 256)
		for _, rate := range rates {
			row.Samples = append(row.Samples, tableSample{LoadResult: LoadResult{Rate: rate}})
		}
	}

	var text strings.Builder
	err = r.print(&text, o)

	if err != nil || strings.Count(text.String(), "LOSS") != 1 || !strings.Contains(text.String(), "0.375 (0.250-0.500) LOSS") {
		t.Errorf("got %v and\n%s", err, &text)
	}
}
