package connect

import (
	"context"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// searchTwin makes the search of a source on a node that declares only it. Twins has the shownTwin of each source.
func searchTwin(ctx context.Context, source string, twins map[string]string) (string, error) {
	rule := SourceRule{From: "hook/shop", To: "entity/till/ring"}
	door := DoorFunc(func(_ context.Context, r *msg.Request) msg.Reply {
		if r.Target == directoryRef {
			return msg.Reply{Payload: jsonPayload(map[string]string{"a": rule.From, "b": rule.From})}
		}
		return msg.Reply{Payload: jsonPayload(map[string]string{"from": rule.From, "to": rule.To, "twin": twins[r.Target.Key]})}
	})
	p := &Program{config: Config{Door: door, Sources: map[string]SourceRule{source: rule}}}
	return p.findFormerName(ctx, source, rule.From)
}

// Each order is that of the searches; a capital letter stores the result of that source.
func TestOfTwoNewTwinsExactlyOneRuns(t *testing.T) {
	for _, order := range []string{"aAbB", "bBaA", "abAB", "abBA", "baAB", "baBA"} {
		twins := map[string]string{"a": twinUnknown, "b": twinUnknown}
		results := map[string]string{}
		for _, step := range order + "aAbB" {
			name := string(step | ' ')
			switch {
			case twins[name] != twinUnknown:
			case string(step) != name:
				twins[name] = results[name]
			default:
				found, err := searchTwin(t.Context(), name, twins)
				if results[name] = found; err != nil {
					results[name] = twinUnknown
				}
			}
		}
		if twins["a"] != "" || twins["b"] != "a" {
			t.Errorf("%s: got the twins %q, want b paused for a, which runs", order, twins)
		}
	}
}

func TestNewSourcePausesForATwinThatRuns(t *testing.T) {
	for _, name := range []string{"a", "b"} {
		if got, err := searchTwin(t.Context(), name, map[string]string{name: twinUnknown}); got == "" || err != nil {
			t.Errorf("%s: got %q and %v, want the other source", name, got, err)
		}
	}
}
