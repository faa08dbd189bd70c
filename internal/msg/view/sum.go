package view

import (
	"math"
	"math/big"
	"strconv"
)

const (
	mantissaBits = 53
	fractionBits = 1074 + mantissaBits // the lowest bit of a float64 is 2^-1074, and math.Frexp may put a mantissa below it
)

// Sum adds orders without rounding, so the result depends on neither their sequence nor their partitions. Its
// number has less than 300 bytes. The zero value is 0.
type Sum struct {
	scaled big.Int // times 2^fractionBits
	term   big.Int // memory for addTerm
}

// AddRow adds the order of the row at a place. It reports false if that is no number.
func (s *Sum) AddRow(place string) bool {
	at, err := ParsePlace(place)
	if err != nil || at.Order.Type() != TypeNumber {
		return false
	}
	near, rest := at.Order.number()
	fraction, exponent := math.Frexp(near)
	s.addTerm(int64(fraction*(1<<mantissaBits)), exponent-mantissaBits)
	s.addTerm(rest, 0)
	return true
}

// addTerm adds n times 2^exponent.
func (s *Sum) addTerm(n int64, exponent int) {
	if n != 0 {
		s.scaled.Add(&s.scaled, s.term.Lsh(s.term.SetInt64(n), uint(fractionBits+exponent)))
	}
}

// String returns a number of JSON: all digits of an integer, or else the nearest float64.
func (s *Sum) String() string {
	exact := new(big.Rat).SetFrac(&s.scaled, new(big.Int).Lsh(big.NewInt(1), fractionBits))
	near, _ := exact.Float64()
	if exact.IsInt() || math.IsInf(near, 0) {
		return exact.FloatString(0)
	}
	return strconv.FormatFloat(near, 'f', -1, 64)
}

func (s *Sum) encode() string { return s.scaled.Text(16) }

// decodeSum returns nil for a malformed text.
func decodeSum(text string) *Sum {
	s := new(Sum)
	if _, ok := s.scaled.SetString(text, 16); !ok {
		return nil
	}
	return s
}

// AddTotals adds the count and the sum of another page. If either lacks a sum, so does the result.
func (p *Page) AddTotals(other *Page) {
	p.Count += other.Count
	if p.Sum == nil || other.Sum == nil {
		p.Sum = nil
		return
	}
	p.Sum.scaled.Add(&p.Sum.scaled, &other.Sum.scaled)
}
