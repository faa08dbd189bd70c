package shop

import (
	"errors"
	"testing"
)

func TestPriceComesFromThePriceList(t *testing.T) {
	s := &Shop{Prices: map[string]int64{"rope": 900}}
	if cents, err := s.price(Order{Article: "rope", Count: 3}); cents != 2_700 || err != nil {
		t.Errorf("got %d, %v", cents, err)
	}
	for _, o := range []Order{{Article: "phoenix", Count: 1}, {Article: "rope"}, {Article: "rope", Count: countMax + 1}} {
		if _, err := s.price(o); !errors.Is(err, ErrArticle) {
			t.Errorf("%+v: %v", o, err)
		}
	}
}
