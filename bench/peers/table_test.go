//go:build linux

package main

import (
	"bytes"
	"io"
	"reflect"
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

		err := (&TableNode{replica: replica}).Load(Load{Keys: 100, ValueBytes: 1000, Callers: 7, Overwrites: 2}, &result)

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
	for system, rates := range map[string][]float64{
		"holdfast-object": {100, 100}, "hashicorp-wal": {200, 10}, "hashicorp-bolt": {10, 400}, "hashicorp-bare": {900, 900},
	} {
		row := r.row(system, tableSize{1, 1000}, 256)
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

func TestTableRefusesSizesThatItCannotRun(t *testing.T) {
	for arguments, valid := range map[string]bool{
		"--table --state 1,100 --value 100,1000":        true,
		"--table --state 1 --value 50000 --callers 16":  true,
		"--table --state 1 --value 50000 --callers 256": false,
		"--table --state 100 --value 8":                 false,
		"--table --value 0":                             false,
		"--table --state 0":                             false,
		"--state 1":                                     false,
	} {
		if _, err := parse(append(strings.Fields(arguments), "--cache", t.TempDir())); (err == nil) != valid {
			t.Errorf("%s: got %v, want it to pass: %t", arguments, err, valid)
		}
	}
}

func TestPeerSnapshotsAreDueAsOftenAsThoseOfHoldfast(t *testing.T) {
	for _, c := range []struct{ stateBytes, entryBytes, want int }{
		{1e6, 1024, 16 << 10},
		{1e6, 10, 1 << 16},
		{100e6, 1024, 5 * 16 << 10},
	} {
		interval := hashicorpInterval{stateBytes: c.stateBytes, due: make(chan struct{}, 1)}
		got := 0
		for ; len(interval.due) == 0; got++ {
			interval.count(c.entryBytes)
		}
		if got != c.want {
			t.Errorf("%+v: a snapshot is due after %d entries", c, got)
		}
	}
}

func TestPeerRestoresItsSnapshot(t *testing.T) {
	from := &hashicorpReplica{table: table{"a": []byte("12345678"), "bc": bytes.Repeat([]byte{7}, 300)}}
	var stored bytes.Buffer
	if err := hashicorpSnapshot(from.table).write(&stored); err != nil {
		t.Fatal(err)
	}

	var to hashicorpReplica
	err := to.Restore(io.NopCloser(&stored))

	if err != nil || !reflect.DeepEqual(to.table, from.table) {
		t.Errorf("got %v and %v, want %v", to.table, err, from.table)
	}
}
