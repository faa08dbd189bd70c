package view

import (
	"math"
	"testing"
)

func TestSumIsExactAcrossPages(t *testing.T) {
	float := func(f float64) Order { return number(f, 0) }
	for want, orders := range map[string][]Order{
		"0":                    {float(5e-324), float(-5e-324), Int(0)},
		"-1":                   {Int(math.MaxInt64), Int(math.MinInt64)},
		"9007199254740995":     {Int(1<<53 + 1), Int(2)},
		"36893488147419103230": {Uint(math.MaxUint64), Uint(math.MaxUint64)},
		"-0.1":                 {float(math.MaxFloat64), float(math.MaxFloat64), float(-0.1), float(-math.MaxFloat64), float(-math.MaxFloat64)},
	} {
		all := Page{Sum: new(Sum)}
		for _, o := range orders {
			sent := Page{Sum: new(Sum)}
			sent.Sum.AddRow((&Place{Group: "g", Order: o}).key())
			page, _ := DecodePage(sent.Encode().Body)
			all.AddTotals(&page)
		}
		if got := all.Sum.String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if new(Sum).AddRow((&Place{Group: "g", Order: Text("1")}).key()) {
		t.Error("a string was added")
	}
}
