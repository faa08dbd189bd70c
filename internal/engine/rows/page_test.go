package rows

import (
	"errors"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// stored returns a store with instances of partition 1. The nth is due at time n+1.
func stored(t *testing.T, refs ...msg.Ref) *Memory {
	t.Helper()
	m := new(Memory)
	for n, ref := range refs {
		if err := m.Write([]Change{{Key: Keys(1).Of(TableInstance, ref), Value: []byte{}}, {Key: Keys(1).Due(msg.Time(n+1), ref), Value: []byte{}}}); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

func refsOf(g *Page) (refs []msg.Ref) {
	for _, row := range g.Rows {
		refs = append(refs, row.Ref)
	}
	return refs
}

func TestPageHasInstancesInOrderOfRefs(t *testing.T) {
	refs := []msg.Ref{{Kind: "a", Key: "x\x00"}, {Kind: "c", Key: "2"}, {Kind: "a", Key: "x"}, {Kind: "b"}, {Kind: "c", Key: "1"}}
	table := Keys(1).Table(TableInstance)
	g := &Page{First: table, End: End(table), RowsMax: 3, Skips: func(kind string) bool { return kind == "b" }}
	_, _, err := g.Read(stored(t, refs...), "")
	if want := []msg.Ref{refs[2], refs[0], refs[4]}; err != nil || !slices.Equal(refsOf(g), want) || g.Rest != refs[1] {
		t.Errorf("got %q before %q, and %v, want %q before %q", refsOf(g), g.Rest, err, want, refs[1])
	}
}

func TestDuePageEndsAtItsTime(t *testing.T) {
	refs := []msg.Ref{{Kind: "b"}, {Kind: "a"}, {Kind: "c"}}
	g := &DuePage{Page: Page{RowsMax: 8}, Keys: 1, Until: 2}
	source := stored(t, refs...)
	_, _, err := g.ReadDue(source)(source, Keys(1).DueFrom(1))
	if err != nil || !slices.Equal(refsOf(&g.Page), refs[:2]) || g.Next != 3 {
		t.Errorf("got %q before time %d, and %v, want %q before time 3", refsOf(&g.Page), g.Next, err, refs[:2])
	}
}

// broken is a Reader that can scan, but cannot get a row.
type broken struct{ *Memory }

var errBroken = errors.New("the disk is broken")

func (broken) Get(string) ([]byte, bool, error) { return nil, false, errBroken }

func TestFailedReadIsNoAbsentInstance(t *testing.T) {
	g := &DuePage{Keys: 1, Until: 1}
	source := broken{stored(t, msg.Ref{Kind: "a"})}
	if _, _, err := g.ReadDue(source)(source, Keys(1).DueFrom(1)); !errors.Is(err, errBroken) {
		t.Errorf("got %v, want %v", err, errBroken)
	}
}

func TestEndFollowsAllKeysWithAPrefix(t *testing.T) {
	for prefix, want := range map[string]string{"a\x00\xfe": "a\x00\xff", "a\x00\xff": "a\x01", "a\xff\xff": "b"} {
		if got := End(prefix); got != want {
			t.Errorf("%q: got %q, want %q", prefix, got, want)
		}
	}
}
