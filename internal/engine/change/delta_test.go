package change

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a change of a root gives the next root and costs little. Method: random texts of
// two letters, which have much in common.

func randomText(random *rand.Rand, limit int) []byte {
	b := make([]byte, random.IntN(limit))
	for n := range b {
		b[n] = "ab"[random.IntN(2)]
	}
	return b
}

func TestDifferenceTurnsOneTextIntoTheOther(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 10_000 {
		before, after := randomText(random, 8), randomText(random, 8)
		r := difference(before, after)
		got, err := r.replace(before)
		if err != nil || string(got) != string(after) {
			t.Fatalf("%q with %+[3]v: got %[4]q, %[5]v, want %[2]q", before, after, r, got, err)
		}
		if string(before) == string(after) && (r.remove != 0 || len(r.insert) != 0) {
			t.Fatalf("equal texts: got %+v, want an empty region", r)
		}
	}
}

func TestPatchOutsideOfTheRootIsAnError(t *testing.T) {
	for _, c := range []msg.Change{{Offset: 2, Remove: 2}, {Offset: 4}, {Remove: 1<<32 - 1, Offset: 1<<32 - 1}} {
		if got, err := Patch([]byte("abc"), &c); err == nil {
			t.Errorf("%+v: got %q, want an error", c, got)
		}
	}
}

func TestPatchGivesTheNextRootInUnderHalfOfItsBytes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	patches := 0
	for range 20_000 {
		before := Before{Exists: true, Old: &msg.Payload{Body: randomText(random, 200)}, Index: 7}
		old, next := before.Old.Body, randomText(random, 200)
		if random.IntN(2) == 0 { // a change in the middle
			at := random.IntN(len(old) + 1)
			end := min(len(old), at+random.IntN(10))
			next = bytes.Join([][]byte{old[:at], []byte("xyz")[:random.IntN(4)], old[end:]}, nil)
		}
		var changes []msg.Change
		before.Root(&changes, &msg.Payload{Body: next}, 3, 1)
		c := changes[0]
		if c.Kind == msg.ChangeRoot {
			if !bytes.Equal(c.Value, next) {
				t.Fatalf("got root %q, want %q", c.Value, next)
			}
			continue
		}
		patches++
		if got, err := Patch(old, &c); err != nil || !bytes.Equal(got, next) {
			t.Fatalf("%q patched with %+v: got %q, %v, want %q", old, c, got, err, next)
		}
		if c.Base != 7 || c.StateVersion != 3 || len(c.Value)+patchOverhead >= len(next)/2 {
			t.Fatalf("got patch %+v of a root of %d bytes, want base 7, version 3 and under half of the bytes", c, len(next))
		}
	}
	if patches < 1000 {
		t.Fatalf("got %d patches in 20,000 changes, want at least 1,000", patches)
	}
}

// folded returns the root after the changes that make next of old, and the changes.
func folded(t *testing.T, old, next []byte) ([]byte, []msg.Change) {
	t.Helper()
	r, before := msg.Record{Index: 9}, Before{Exists: true, Old: &msg.Payload{Body: old}, Index: 7}
	before.Root(&r.Changes, &msg.Payload{Body: next}, 3, PatchesMax)
	Chain(&r)
	root, base := old, before.Index
	for _, c := range r.Changes {
		if c.Kind == msg.ChangeRoot {
			return c.Value, r.Changes
		}
		patched, err := Patch(root, &c)
		if err != nil || c.Base != base {
			t.Fatalf("patch %+v of the root of record %d: %v", c, base, err)
		}
		root, base = patched, r.Index
	}
	return root, r.Changes
}

func TestChainedPatchesGiveTheNextRoot(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 3))
	counts := map[int]int{}
	for range 5000 {
		old := bytes.Repeat(randomText(random, 1500), 1+random.IntN(3))
		next := slices.Clone(old)
		for range random.IntN(7) {
			at := random.IntN(len(next) + 1)
			size := []int{3, 10, 400}[random.IntN(3)]
			next = slices.Replace(next, at, min(len(next), at+random.IntN(size)), randomText(random, size)...)
		}
		got, changes := folded(t, old, next)
		if !bytes.Equal(got, next) {
			t.Fatalf("%q with %+v: got %q, want %q", old, changes, got, next)
		}
		counts[len(changes)]++
	}
	if len(counts) != PatchesMax || counts[PatchesMax] < 100 {
		t.Errorf("got these numbers of changes: %v, want each up to %d", counts, PatchesMax)
	}
}

func TestDistantFieldsCostOnlyTheirBytes(t *testing.T) {
	text := func(revision, quantity int, at string) []byte {
		b := fmt.Appendf(nil, `{"revision":%d,"lines":[`, revision)
		quantities := map[int]int{20: quantity} // the middle of the text
		for n := range 41 {
			b = fmt.Appendf(b, `{"sku":"SKU-%05d","quantity":%d,"currency":"GBP"},`, n*7907, quantities[n])
		}
		return fmt.Appendf(b, `{}],"updated":%q}`, at)
	}
	old := text(9, 1, "10:00:00.25")
	for _, next := range [][]byte{text(8, 1, "10:00:00.26"), text(10, 1, "10:00:01"), text(10, 250, "10:00:00.125")} {
		got, changes := folded(t, old, next)
		size := 0
		for _, c := range changes {
			size += len(c.Value)
		}
		if !bytes.Equal(got, next) || size > 16 {
			t.Errorf("got %d bytes in %d changes, want at most 16, for %s", size, len(changes), next)
		}
	}
}
