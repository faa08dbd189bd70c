package shape

import (
	"math/big"
	"reflect"
	"testing"
	"time"
)

// What does the search for losses add to encoding? Each value is encoded without it, and with it.
func BenchmarkEncode(b *testing.B) {
	type line struct {
		Name  string
		Cents int64
	}
	type order struct {
		Lines []line
		Tags  map[string]string
	}
	type dated struct {
		Lines []line
		At    time.Time
	}
	lines := []line{{"tea", 450}, {"cup", 1200}, {"pot", 3900}}
	for _, c := range []struct {
		name    string
		pointer any
	}{
		{"plain", &lines[0]},
		{"nested", &order{lines, map[string]string{"shop": "north"}}},
		{"time", &dated{lines, time.Unix(1e9, 0).UTC()}},
		{"any", &map[string]any{"shop": "north", "count": 3, "open": true}},
		{"methods", &struct{ Sum *big.Int }{big.NewInt(5550)}},
	} {
		s := New(reflect.TypeOf(c.pointer).Elem(), nil, false, nil)
		b.Run(c.name+"/unchecked", func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				Encode(s.plain, c.pointer)
			}
		})
		b.Run(c.name+"/checked", func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				s.Encode(c.pointer)
			}
		})
	}
}
