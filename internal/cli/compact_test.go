//go:build integration

package cli

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestCompactPrintsTheSizesBeforeAndAfter(t *testing.T) {
	for line, want := range map[string]string{"compact": "had 70 bytes, and has 7\n", "compact --resume --json": `"after_bytes":7`} {
		door := &scriptedDoor{answer: func(*msg.Request) msg.Reply {
			return msg.Reply{Payload: payload(`{"before_bytes":70,"after_bytes":7}`)}
		}}
		if got := runCommand(t, door, "", strings.Fields(line)...); got.code != 0 || !strings.Contains(got.stdout, want) {
			t.Errorf("%s: got %+v, want %q", line, got, want)
		}
	}
}
