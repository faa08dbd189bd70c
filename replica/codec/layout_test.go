package codec

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"
)

func layout[T any](t *testing.T) Layout {
	l, err := LayoutOf[T]()
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestWordsOfLayoutsDoNotChange(t *testing.T) {
	const want = "struct .S=1 .T=2 .A=3 .F=4;" +
		"struct .Yes=5 .Signed=6 .Number=7 .Share=8 .Text=9 .Data=10 .Hash=11 .Pair=12 .List=13 .Map=14 .Next=15;" +
		"time.Time;MarshalBinary;float32;bool;int;uint;float64;string;[]byte;[2]byte;[2]array [*]=16;slice [*]=1;map [*]=16 [key]=9;pointer =1;int"
	if got := layout[struct {
		S sample
		T time.Time
		A netip.Addr
		F float32
	}](t); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestLayoutFollowsOnlyThoseThatItReadsRightly(t *testing.T) {
	type (
		a           struct{ A int }
		ab          struct{ A, B int }
		ac          struct{ A, C int }
		ba          struct{ B, A int }
		b           struct{ B int }
		old         struct{ Old int }
		oldA        struct{ Old, A int }
		deep[T any] struct {
			Next  *deep[T]
			Table map[string][]*T
		}
	)
	for name, test := range map[string]struct {
		versions []Layout
		refusal  string
	}{
		"a field is added":             {[]Layout{layout[a](t), layout[ab](t)}, ""},
		"the last field is dropped":    {[]Layout{layout[ab](t), layout[a](t)}, ""},
		"a dropped field returns":      {[]Layout{layout[ab](t), layout[a](t), layout[ab](t)}, ""},
		"a field is renamed":           {[]Layout{layout[ab](t), layout[ac](t)}, ""},
		"a name is freed, then taken":  {[]Layout{layout[a](t), layout[old](t), layout[oldA](t)}, ""},
		"an integer is widened":        {[]Layout{layout[[]int8](t), layout[[]int64](t)}, ""},
		"an integer is narrowed again": {[]Layout{layout[uint8](t), layout[uint64](t), layout[uint8](t)}, ""},
		"a float is widened":           {[]Layout{layout[float32](t), layout[float64](t)}, ""},
		"a recursive type grows":       {[]Layout{layout[deep[a]](t), layout[deep[ab]](t)}, ""},

		"the first field is removed": {[]Layout{layout[ab](t), layout[b](t)}, "v.B is stored as field 2, not as field 1"},
		"fields are swapped":         {[]Layout{layout[ab](t), layout[ba](t)}, "v.A is stored as field 1, not as field 2"},
		"a name is taken at once":    {[]Layout{layout[a](t), layout[oldA](t)}, "v.A is stored as field 1"},
		"a dropped place is taken":   {[]Layout{layout[ab](t), layout[a](t), layout[ac](t)}, "v.C would read the dropped field v.B"},
		"it was taken earlier":       {[]Layout{layout[ab](t), layout[a](t), layout[ac](t), layout[ac](t)}, "the dropped field v.B"},
		"a deep field moves":         {[]Layout{layout[deep[ab]](t), layout[deep[b]](t)}, "v.Table[*][*].B is stored"},
		"a field of a key moves":     {[]Layout{layout[map[ab]int](t), layout[map[ba]int](t)}, "v[key].B is stored"},
		"one of two uses changes": {
			[]Layout{layout[struct{ X, Y ab }](t), layout[struct {
				X ab
				Y ba
			}](t)}, "v.Y.B is stored",
		},
		"a sign is dropped":      {[]Layout{layout[a](t), layout[struct{ A uint }](t)}, "v.A is stored as int, not as uint"},
		"a float is narrowed":    {[]Layout{layout[float64](t), layout[float32](t)}, "as float64, not as float32"},
		"bytes are widened":      {[]Layout{layout[[]uint8](t), layout[[]uint16](t)}, "as []byte, not as slice"},
		"a string becomes bytes": {[]Layout{layout[string](t), layout[[]byte](t)}, "as string, not as []byte"},
		"an array grows":         {[]Layout{layout[[2]int](t), layout[[3]int](t)}, "as [2]array, not as [3]array"},
		"a pointer is added":     {[]Layout{layout[a](t), layout[*a](t)}, "as struct, not as pointer"},
		"a time is replaced":     {[]Layout{layout[time.Time](t), layout[netip.Addr](t)}, "as time.Time, not as MarshalBinary"},
		"a layout is damaged":    {[]Layout{"struct .A=7", layout[a](t)}, "invalid part"},
	} {
		last := len(test.versions) - 1
		err := test.versions[last].Follows("v", test.versions[:last]...)
		if (err == nil) != (test.refusal == "") || (err != nil && !strings.Contains(err.Error(), test.refusal)) {
			t.Errorf("%s: got %v, want %q", name, err, test.refusal)
		}
	}
}

func TestLayoutLacksOnlyTheLastFieldsOfAnother(t *testing.T) {
	type (
		short struct{ Next map[string]*short }
		long  struct {
			Renamed map[string]*long
			Bonus   int
		}
	)
	shorter, shortErr := LayoutOf[[]short]()
	longer, longErr := LayoutOf[[]long]()
	lacked, lackedErr := shorter.Lacks("value", longer)
	none, noneErr := longer.Lacks("value", shorter)
	if err := errors.Join(shortErr, longErr, lackedErr, noneErr); err != nil {
		t.Fatal(err)
	}
	if len(lacked) != 1 || lacked[0] != "value[*].Bonus" || len(none) > 0 {
		t.Fatalf("got %q and %q, want only value[*].Bonus in the first", lacked, none)
	}
}
