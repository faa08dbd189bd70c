package codec

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// checkPairOrder compares the bytes of a map with their definition: its length, and its pairs in the order of their bytes.
func checkPairOrder[K comparable, V any](t *testing.T, m map[K]V) {
	t.Helper()
	var pairs [][]byte
	for key, value := range m {
		pairs = append(pairs, slices.Concat(bytesOf(t, key), bytesOf(t, value)))
	}
	slices.SortFunc(pairs, bytes.Compare)
	want := append(binary.AppendUvarint(nil, uint64(len(m))), slices.Concat(pairs...)...)

	if got := bytesOf(t, m); !bytes.Equal(got, want) {
		t.Fatalf("%v: got %x, want %x", m, got, want)
	}
}

func bytesOf(t *testing.T, value any) []byte {
	t.Helper()
	b, err := Encode(value)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestPairsOfAMapAreInTheOrderOfTheirBytes(t *testing.T) {
	type compound struct {
		Text   string
		Number int
	}
	r := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		texts, numbers, compounds, pointers := map[string]int{}, map[int]string{}, map[compound][]int{}, map[*int]int{}
		for range r.IntN(40) {
			text, number := strings.Repeat("ab"[r.IntN(2):], r.IntN(100)), r.IntN(1<<r.IntN(20))-100
			texts[text] = number
			numbers[number] = text
			compounds[compound{text, number}] = r.Perm(3)
			pointers[new(r.IntN(3))] = number
		}

		checkPairOrder(t, texts)
		checkPairOrder(t, numbers)
		checkPairOrder(t, compounds)
		checkPairOrder(t, pointers)
	}
}

func TestLaterEncodingsLeaveAResultAloneAtAnySize(t *testing.T) {
	for _, size := range []int{10, largeBytes - 100, largeBytes, 10} {
		text := strings.Repeat("a", size)
		first := bytesOf(t, text)

		bytesOf(t, strings.Repeat("b", size))

		var got string
		if err := Decode(first, &got); err != nil || got != text {
			t.Errorf("%d bytes: got %.10q and %v, want only a", size, got, err)
		}
	}
}

// counted counts its encodings.
type counted struct{ calls *int }

func (c counted) MarshalBinary() ([]byte, error) {
	*c.calls++
	return nil, nil
}

func (*counted) UnmarshalBinary([]byte) error { return nil }

// A value that was encoded for each comparison would take a time that is exponential in the depth.
func TestValuesOfKeysWithEqualBytesAreEncodedOnce(t *testing.T) {
	type tree struct {
		Mark     counted
		Children map[*int]tree
	}
	const depth, width = 6, 4
	calls := 0
	root := tree{Mark: counted{&calls}}
	for range depth {
		children := map[*int]tree{new(0): root}
		for range width - 1 {
			children[new(0)] = tree{Mark: counted{&calls}}
		}
		root.Children = children
	}

	bytesOf(t, root)

	if want := 1 + depth*width; calls != want {
		t.Errorf("got %d encodings, want %d: one for each value", calls, want)
	}
}
