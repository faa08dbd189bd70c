package change

import (
	"math/rand/v2"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: Growth predicts the size of fields. Method: it is compared with the sizes before and
// after random changes are applied.
func TestGrowthIsTheDifferenceOfSizes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	fields := map[string]*field.Field{"map": field.Map("map"), "list": field.List("list")}
	size := func() int {
		return fields["map"].Bytes + fields["list"].Bytes + (fields["map"].Len()+fields["list"].Len())*EntryBytes
	}
	for range 2000 {
		changes := make([]msg.Change, random.IntN(6))
		for n := range changes {
			c := []msg.Change{
				{Kind: msg.ChangePut, Field: "map"}, {Kind: msg.ChangePut, Field: "map"}, {Kind: msg.ChangeRemove, Field: "map"},
				{Kind: msg.ChangeClear, Field: "map"}, {Kind: msg.ChangeAppend, Field: "list"}, {Kind: msg.ChangeClear, Field: "list"},
			}[random.IntN(6)]
			c.Key, c.Value = "abc"[:random.IntN(3)], make([]byte, random.IntN(50))
			changes[n] = c
		}
		before, got := size(), Growth(func(name string) *field.Field { return fields[name] }, changes)
		for _, c := range changes {
			switch f := fields[c.Field]; {
			case c.Kind == msg.ChangePut:
				f.Put(c.Key, c.Value)
			case c.Kind == msg.ChangeRemove:
				f.Remove(c.Key)
			case c.Kind == msg.ChangeAppend:
				f.Append(c.Value)
			case f.List:
				fields[c.Field] = field.List(c.Field)
			default:
				fields[c.Field] = field.Map(c.Field)
			}
		}
		if want := size() - before; got != want {
			t.Fatalf("Growth of %+v: got %d, want %d", changes, got, want)
		}
	}
}
