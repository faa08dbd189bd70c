package answers

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Data and nodes of release 0.3.0 recognise a repeat by these values (docs/design/log.md#hashes).
func TestFingerprintsAreThoseOfEarlierReleases(t *testing.T) {
	r := &msg.Request{Target: msg.Ref{Kind: "account", Key: "alice"}, Payload: msg.Payload{Body: []byte(`"x"`)}, Identity: msg.Identity{IdempotencyKey: "k"}}
	task := msg.TaskRun{Target: r.Target, Task: msg.Task{Run: 7, Step: 2}}
	message := msg.Message{Target: r.Target, Handler: "deposit", Payload: r.Payload}
	for want, got := range map[string][16]byte{
		"0732d883bb1011c7e1f06f9800d4d765": IdentityOf(r, "deposit").ID,
		"65e86ac43d9bcba2cb1f65f64b260ed1": BodyOf(r, nil),
		"78a85c74cb71c62b3af1d388652a9121": task.Fingerprint(),
		"9e47b692114c2e67de86bdc76214a7ee": message.ContentFingerprint(),
	} {
		if fmt.Sprintf("%x", got) != want {
			t.Errorf("got %x, want %s", got, want)
		}
	}
}
