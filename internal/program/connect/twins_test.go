package connect

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestTwinsGiveTheSameRecordsToTheSameKeys(t *testing.T) {
	var c Config
	c.App.Kinds = []msg.Kind{{Name: "till", Handlers: []msg.Handler{{Name: "ring", Aliases: []string{"bell"}}}}}
	first := SourceRule{From: "events/shop/cart", To: "entity/till/ring", Key: "data.id", Type: "shop.Paid,Left"}
	for want, edits := range map[int][]func(*SourceRule){
		1: {
			func(r *SourceRule) { r.Start = Newest },
			func(r *SourceRule) { r.To = "machine/till/bell" },
			func(r *SourceRule) { r.Type = "" },
			func(r *SourceRule) { r.Type = "Joined,Paid" },
			func(r *SourceRule) { r.Type = "shop.Left" },
		},
		0: {
			func(r *SourceRule) { r.From = "events/shop/user" },
			func(r *SourceRule) { r.To = "entity/till/open" },
			func(r *SourceRule) { r.Key = "data.payee" },
			func(r *SourceRule) { r.Type = "Joined" },
		},
	} {
		for _, edit := range edits {
			second := first
			edit(&second)
			unanswered := SourceRule{From: first.From}
			if got := c.FindTwins(map[string]SourceRule{"a": first, "b": second, "c": unanswered, "d": unanswered}); len(got) != want {
				t.Errorf("%+v: got %v, want %d pairs", second, got, want)
			}
		}
	}
}
