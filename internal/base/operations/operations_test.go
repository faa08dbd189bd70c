package operations

import (
	"net/url"
	"testing"
)

func TestTargetKeepsEachArgumentInItsPlace(t *testing.T) {
	for want, r := range map[string]Request{
		"/healthz":                             Health.At(),
		"/v1/schedules/bill/a%2Fb%3F/pause":    PauseSchedule.At("bill", "a/b?"),
		"/v1/schedules/%7Bid%7D/a/pause":       PauseSchedule.At("{id}", "a"),
		"/v1/views/rooms/%2E%2E?from=a%26b%3D": Find.At("rooms", "..").WithQuery(url.Values{"from": {"a&b="}}),
	} {
		if got := r.Target(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestEachMethodAndPathHasOneRow(t *testing.T) {
	seen := map[string]bool{}
	for _, row := range All() {
		key := placeholder.ReplaceAllString(row.String(), "{}")
		if seen[key] {
			t.Errorf("%s has two rows", row)
		}
		seen[key] = true
	}
}
