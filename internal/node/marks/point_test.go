package marks

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestPointsOfAnyLengthGiveTheStoredFingerprints(t *testing.T) {
	for length := range 2 * Bytes {
		target := msg.Ref{Namespace: "n", Kind: "secret", Key: strings.Repeat("k", length)}
		turn := &msg.Turn{Mode: msg.ModeWorkflow, Message: &msg.Message{Target: target}, Workflow: &msg.Workflow{Run: 700}, Entries: 300}
		want := []Found{
			{Input: msg.FingerprintOf("turn", "n", "secret", target.Key, "700", "300")},
			{Input: msg.FingerprintOf("task", "n", "secret", target.Key, "700", "2")},
		}
		for _, open := range []func([]byte) *Memory{New, NewHashing} {
			memory := make([]byte, 2*Bytes)
			m := open(memory)
			m.Take().SetTurn(turn)
			m.Take().SetTask(&msg.TaskRun{Target: target, Task: msg.Task{Run: 700, Step: 2}}, 0)
			if got := Read(memory); !slices.Equal(got, want) || turn.Fingerprint() != want[0].Input {
				t.Fatalf("key of %d bytes: got %v and %v, want %v", length, got, turn.Fingerprint(), want)
			}
			if m.hashes && bytes.Contains(memory, []byte("secret")) {
				t.Fatalf("got %q, want no plain text", memory)
			}
		}
	}
}
