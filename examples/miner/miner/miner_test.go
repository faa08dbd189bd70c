package miner

import (
	"errors"
	"testing"
)

func TestSharesCoverTheRangeOnce(t *testing.T) {
	for _, s := range []Search{{0, 10, 1, 3}, {7, 8, 1, 4}, {5, 5, 1, 2}, {1, 1000, 1, 64}} {
		next, least, most := s.From, s.To, uint64(0)
		for _, share := range s.shares("r") {
			if share.From != next || share.Zeros != s.Zeros || share.Result != "r" {
				t.Errorf("%+v: share %+v, want one from %d", s, share, next)
			}
			least, most = min(least, share.To-share.From), max(most, share.To-share.From)
			next = share.To
		}
		if next != s.To || most > least+1 {
			t.Errorf("%+v: shares of %d to %d numbers that end at %d", s, least, most, next)
		}
	}
}

func TestInvalidSearchIsRefused(t *testing.T) {
	for _, s := range []Search{{0, 1, 1, 0}, {0, 1, 1, workersMax + 1}, {2, 1, 1, 1}, {0, numbersMax + 1, 1, 1}, {0, 1, 0, 1}} {
		if err := s.check(); !errors.Is(err, ErrSearch) {
			t.Errorf("%+v: %v", s, err)
		}
	}
	if err := (Search{0, numbersMax, 64, workersMax}).check(); err != nil {
		t.Error(err)
	}
}
