package codec

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/holdfast-io/holdfast/replica/internal/shared"
)

// tree has bytes at every kind of place.
type tree[B ~[]byte] struct {
	Before   B
	Children []tree[B]
	Named    map[int]B
	After    B
}

// randomTree has lengths around those at which a cut begins and a size takes one more byte.
func randomTree[B ~[]byte](random *rand.Rand, depth int) (t tree[B]) {
	some := func() B {
		length := []int{1, 120, 250, 16_370}[random.IntN(4)] + random.IntN(16)
		return bytes.Repeat([]byte{byte(random.Uint32())}, length)
	}
	t.Before, t.Named, t.After = some(), map[int]B{1: some()}, some()
	for range random.IntN(depth + 1) {
		t.Children = append(t.Children, randomTree[B](random, depth-1))
	}
	return t
}

func TestPartsMakeTheBytesOfThePlainValue(t *testing.T) {
	for seed := range uint64(200) {
		want, _ := Append([]byte("head"), randomTree[[]byte](rand.New(rand.NewPCG(seed, 0)), 3))
		split := &shared.Split{Value: randomTree[shared.Bytes](rand.New(rand.NewPCG(seed, 0)), 3)}

		buffer, err := Append([]byte("head"), split)

		if got := bytes.Join(split.Parts(buffer), nil); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("seed %d: got %d bytes and %v, want the %d of the plain value", seed, len(got), err, len(want))
		}
	}
}

func TestSharedBytesAreNotCopied(t *testing.T) {
	value := tree[shared.Bytes]{Before: make(shared.Bytes, 1000)}
	split := &shared.Split{Value: value}
	if buffer, _ := Encode(split); len(buffer) > 10 || &split.Parts(buffer)[1][0] != &value.Before[0] {
		t.Errorf("got a buffer of %d bytes, want a few and a reference", len(buffer))
	}

	whole, _ := Encode(value)
	var decoded tree[shared.Bytes]
	if err := Decode(whole, &decoded); err != nil || &decoded.Before[0] != &whole[4] || cap(decoded.Before) != 1000 {
		t.Errorf("got %v, want a part of the input without room to append", err)
	}
}

func TestEncodedStandsForItsValue(t *testing.T) {
	type envelope[T any] struct {
		Letter T
		Stamp  int
	}
	letter := randomTree[[]byte](rand.New(rand.NewPCG(1, 0)), 2)
	encoded, _ := Encode(letter)
	want, _ := Encode(envelope[tree[[]byte]]{letter, 7})

	if got, err := Encode(envelope[shared.Encoded]{encoded, 7}); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes and %v, want the %d of the plain value", len(got), err, len(want))
	}
}
