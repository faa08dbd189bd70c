package rollout

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestCheckNamesEachMemberInTheWay(t *testing.T) {
	members := []Member{{Name: "a", Knows: 6}, {Name: "b", Knows: 3}, {Name: "c", Silence: "down"}, {Name: "d", Knows: 4, Silence: "down"}}
	const want = "format 4 is unknown to b: upgrade its Holdfast; c may not know format 4 (down): start or remove it"
	if err := Check(members, msg.FormatAnnounced); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	if err := Check(members[:2], msg.FormatRows); err != nil {
		t.Errorf("got %v for members that know the format", err)
	}
}

func TestReleaseFollowsFromTheAnnouncedNumber(t *testing.T) {
	for knows, want := range []string{"", "<=0.2.0", "", "0.3.0", "0.4.0", "0.4.0", "0.5.0", ">=0.6.0"} {
		if got := Release("", knows); got != want {
			t.Errorf("%d: got %q, want %q", knows, got, want)
		}
	}
	if got := Release("v0.5.1", msg.FormatFacts); got != "v0.5.1" {
		t.Errorf("got %q, want the named release", got)
	}
}
