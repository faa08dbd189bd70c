package engine

import (
	"slices"
	"strconv"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/seedtest"
)

// partOf returns the part of a sorted list behind a key: at most limit keys, of at most
// scanned ones that it examines.
func partOf(keys []string, after string, limit, scanned int) (p listPart) {
	for _, key := range keys {
		switch {
		case key <= after:
			continue
		case len(p.Keys) == limit || scanned == 0:
			return p
		}
		scanned--
		p.Keys, p.Workflows, p.More = append(p.Keys, key), append(p.Workflows, nil), key
	}
	p.More = ""
	return p
}

// TestMergedPartsGiveEveryKeyOnce splits a list at random, and reads it part by part.
func TestMergedPartsGiveEveryKeyOnce(t *testing.T) {
	seedtest.Check(t, func(t *seedtest.T) {
		var all, one, two []string
		for n := range seedtest.In(t, 0, 30) {
			key := strconv.Itoa(100 + n)
			if all = append(all, key); t.Bool() {
				one = append(one, key)
			} else {
				two = append(two, key)
			}
		}
		limit, scanned := seedtest.In(t, 1, 10), seedtest.In(t, 1, 10)
		var got []string
		for after, calls := "", 0; ; calls++ {
			merged := mergeParts(partOf(one, after, limit, scanned), partOf(two, after, limit, scanned), limit)
			if len(merged.Keys) > limit || len(merged.Keys) != len(merged.Workflows) || calls > len(all) {
				t.Fatalf("call %d: got %d keys and %d workflows, want at most %d", calls, len(merged.Keys), len(merged.Workflows), limit)
			}
			if got = append(got, merged.Keys...); merged.More == "" {
				break
			}
			after = merged.More
		}
		if !slices.Equal(got, all) {
			t.Fatalf("got %v, want %v", got, all)
		}
	})
}

func TestMergeKeepsTheWorkflowOfEachKey(t *testing.T) {
	one, two := &msg.Workflow{Run: 1}, &msg.Workflow{Run: 2}
	got := mergeParts(listPart{Keys: []string{"b"}, Workflows: []*msg.Workflow{two}}, listPart{Keys: []string{"a"}, Workflows: []*msg.Workflow{one}}, 5)
	if !slices.Equal(got.Keys, []string{"a", "b"}) || !slices.Equal(got.Workflows, []*msg.Workflow{one, two}) {
		t.Errorf("got %v with %v, want a and b with their workflows", got.Keys, got.Workflows)
	}
}
