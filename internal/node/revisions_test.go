//go:build integration

package node_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// changes returns the last changes of a cell, the newest first: the handler, and the roots before and after.
func (r *rig) changes(key string) (list []string) {
	r.t.Helper()
	reply := r.Door().Do(context.Background(), &msg.Request{Operation: msg.OperationDetails, Target: msg.Ref{Kind: "cell", Key: key}})
	if reply.Err != nil {
		r.t.Fatal(reply.Err)
	}
	for _, c := range reply.Details.Revisions {
		list = append(list, strings.NewReplacer(`"`, "", longWord, "L").Replace(fmt.Sprintf("%s:%s>%s", c.Handler, c.Before.Body, c.After.Body)))
	}
	return list
}

// longWord makes the later changes of a cell patches.
var longWord = strings.Repeat("w", 100)

func TestLastChangesComeFromTheLogAfterARestart(t *testing.T) {
	r := newRig(t)
	r.wrap = func(h host.Host) host.Host { return noTrim{h} } // as the last segment of a data directory
	r.start()
	for _, word := range []string{longWord, "a", "b"} {
		r.must(r.do("x", order{Write: word}))
		r.must(r.do("xx", order{Write: "other"}))
	}
	r.stop()
	r.start()
	const old = ":[L,a]>[L,a,b] :[L]>[L,a] :>[L]"
	if got := strings.Join(r.changes("x"), " "); got != old {
		t.Errorf("got %q, want %q", got, old)
	}
	r.must(r.do("x", order{Write: "c"}))
	if got, want := strings.Join(r.changes("x"), " "), "do:[L,a,b]>[L,a,b,c] "+old; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	r.stop()
}

func TestLastChangesOutlastThoseOfBusyEntities(t *testing.T) {
	r := newRig(t).start()
	r.must(r.do("quiet", order{Write: "a"}))
	partitionOf := func(key string) msg.Partition {
		return msg.PartitionOf(msg.Ref{Kind: "cell", Key: key}, "", rigPartitions)
	}
	busy := "busy"
	for partitionOf(busy) != partitionOf("quiet") {
		busy += "+"
	}
	for range 300 {
		r.must(r.do(busy, order{Write: "b"}))
	}
	if quiet, others := r.changes("quiet"), r.changes(busy); fmt.Sprint(quiet) != "[:>[a]]" || len(others) != 30 {
		t.Errorf("got %q and %d changes of the busy cell, want one and 30", quiet, len(others))
	}
	r.stop()
}
