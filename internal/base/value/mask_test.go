package value_test

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/value"
)

func TestMaskHasTheNamesOfTheType(t *testing.T) {
	of := typeOf[order]()
	got, err := value.NewMask(of, []string{"item", "ID", "id", "lines.sku", "ByName.Count", "Next.Next.By", value.Whole})
	if want := []string{"Item", "ID", "id", "Lines.SKU", "ByName.Count", "Next.Next.By", value.Whole}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	for _, path := range []string{"", "Other", "Item.Length", "Meta.Any", "Counts.a", "Lines.", "At.wall", `"`} {
		if got, err := value.NewMask(of, []string{path}); err == nil || len(got) > 0 {
			t.Errorf("%q: got %q, %v; want an error", path, got, err)
		}
	}
}

func valueOf(t *testing.T, o order) value.Value {
	text, err := json.Marshal(o)
	v, ok := value.Of(text, typeOf[order]())
	if err != nil || !ok {
		t.Fatalf("%s: %v", text, err)
	}
	return v
}

func differsOutside(mask value.Mask, old, now value.Value) bool {
	for d := range value.Differences(old, now) {
		if !mask.Covers(d.Field) {
			return true
		}
	}
	return false
}

// Goal: the three ways to compare two values under a mask agree with Go. Method: random orders get the
// masked fields of another one, and sometimes an unmasked one.
func TestMaskedFieldsAloneMakeNoDifference(t *testing.T) {
	r, mask := rand.New(rand.NewPCG(3, 4)), value.Mask{"Item", "Main.SKU"}
	for range 500 {
		a, other := randomOrder(r), randomOrder(r)
		b := a
		b.Item, b.Main.SKU = other.Item, other.Main.SKU
		want := r.IntN(2) == 0
		switch {
		case want && len(b.Lines) > 0:
			b.Lines = slices.Clone(b.Lines)
			b.Lines[r.IntN(len(b.Lines))].Count++
		case want:
			b.Main.Count++
		}
		old, now := valueOf(t, a), valueOf(t, b)
		outline, _ := value.Of(value.Outline(old, 1024), typeOf[order]())
		like, _ := value.Of(value.OutlineLike(now, outline), typeOf[order]())
		got := [3]bool{differsOutside(mask, old, now), string(mask.Rest(old)) != string(mask.Rest(now)), differsOutside(mask, outline, like)}
		if got != [3]bool{want, want, want} {
			t.Fatalf("%s and %s: the values, their rests and their outlines differ: %v, want %v", &old, &now, got, want)
		}
	}
}

func TestMaskPassesThroughListsAndMaps(t *testing.T) {
	mask := value.Mask{"Lines.SKU", "ByName.SKU"}
	with := func(sku string, lines int) value.Value {
		return valueOf(t, order{Lines: slices.Repeat([]line{{sku, 1}}, lines), ByName: map[string]line{"SKU": {sku, 2}}})
	}
	old := with("tea", 2)
	if got, want := string(mask.Rest(old)), `{"byname":{"SKU":{"count":2}},"lines":[{"count":1},{"count":1}]}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if differsOutside(mask, old, with(strings.Repeat("x", 9), 2)) || !differsOutside(mask, old, with("tea", 3)) {
		t.Error("want a difference for another number of lines, and none for other masked fields")
	}
}
