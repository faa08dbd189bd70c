package scan

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestOverviewCountsTheInputsOfHiddenKindsApart(t *testing.T) {
	s := new(Scan)
	s.overview(&Instance{Ref: msg.Ref{Kind: `\feed-events`, Key: "big"}, Waiting: 7})
	s.overview(&Instance{Ref: msg.Ref{Kind: "cart", Key: "a"}, Waiting: 2})
	if s.Waiting != 9 || s.WaitingHidden != 7 {
		t.Errorf("got %d inputs and %d hidden ones, want 9 and 7", s.Waiting, s.WaitingHidden)
	}
}
