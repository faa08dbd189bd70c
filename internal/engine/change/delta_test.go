package change

import (
	"bytes"
	"math/rand/v2"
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
		var c msg.Change
		before.Root(&c, &msg.Payload{Body: next}, 3)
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
