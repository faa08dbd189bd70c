package workflow_test

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Goal: a step hashes its marks and its policy as release 0.9.0 did, or open runs would not replay. Method: that
// release has computed the hashes below. Add cases, and change none.

func TestHashOfAMessageIsThatOfTheLastRelease(t *testing.T) {
	// One name sorts before those of the marks, and one after them.
	headers := []msg.Header{{Name: "1st", Value: "a"}, {Name: "tenant", Value: "acme"}}
	for _, c := range []struct {
		name    string
		message msg.Outgoing
		want    string
	}{
		{"nothing", msg.Outgoing{},
			"b7bb4a1aefc3ef4616755fe7f76b6fe4 a62f4a25b2f100de4fa58ba8a63beb09"},
		{"headers", msg.Outgoing{Headers: headers},
			"40cb7adb8dbffa950470a74918f04cb9 7046b0ec506462fd9f5ee62542cc544b"},
		{"reject", msg.Outgoing{OnConflict: msg.ConflictReject},
			"6f8c5d0d14d577860eb4aea579a6a566 fa83cc22c5bcf7606ed8b3bc6ae5a141"},
		{"renew", msg.Outgoing{OnConflict: msg.ConflictRenew, Headers: headers},
			"b4c98ce22ba8ac10f5ecf33cc167e426 ca86ba28d091e4a1d770e34adf55fefb"},
		{"reject if open", msg.Outgoing{OnConflict: msg.ConflictRejectIfOpen},
			"723555064d5d659b4074a66b3daecb22 7ed47818e0fb3e993ecfa49bf2809570"},
		{"reject if open among headers", msg.Outgoing{OnConflict: msg.ConflictRejectIfOpen, Headers: headers},
			"6dc80df2dd9c7a13d65873057dfccbc6 dbb59dcd507d2c0f85e118d6605b337e"},
		{"renew if failed among headers", msg.Outgoing{OnConflict: msg.ConflictRenewIfFailed, Headers: headers},
			"3ac75f86c806928a07f2e8b1309ab21c c0be5685469ef6e048abdb683d2a1ecc"},
		{"the key of a remote start", msg.Outgoing{Marks: msg.MarksOf(msg.RareMarks{Remote: msg.RemoteMarks{StartKey: "key"}})},
			"ecedb058ebc85fb959cb94f4597cce27 fc23bacbcec6bafd70b50e53bcf5ac48"},
		{"a reason", msg.Outgoing{Marks: msg.MarksOf(msg.RareMarks{Call: msg.CallMarks{Reason: "why"}})},
			"19fe79299957dc04172e4da8816a4979 e9548a2d4f1ee4c2e7d4bfc5c643763e"},
		{"headers with colons", msg.Outgoing{OnConflict: msg.ConflictRejectIfOpen, Headers: []msg.Header{{Name: ":caller", Value: "ada"}, {Name: ":x"}}},
			"14ff4275d3f7e94326a77db321492e73 ac6dfdaf436999ea0558b48f37f6d59c"},
		{"a header with the name of the policy", msg.Outgoing{OnConflict: msg.ConflictRejectIfOpen, Headers: []msg.Header{{Name: ":on-conflict", Value: "x"}}},
			"723555064d5d659b4074a66b3daecb22 7ed47818e0fb3e993ecfa49bf2809570"},
	} {
		m := c.message
		m.Target = msg.Ref{Kind: "child", Key: "a"}
		m.Handler = msg.HandlerRun
		s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
			x.Send(m)
			return "", x.Await(x.Call(m))
		})

		o := s.Turn(t.Context(), &msg.Turn{
			Run: 1, Attempt: 1, Mode: msg.ModeWorkflow, Message: &msg.Message{Target: msg.Ref{Kind: "w", Key: "a"}, Handler: msg.HandlerRun},
			State: msg.Snapshot{Exists: true, Fields: msg.Journal{}}, Workflow: &msg.Workflow{Run: 7, Status: msg.WorkflowRunning, Seed: msg.Fingerprint{1}},
			Now: 1, Deliveries: []msg.Delivery{{Kind: msg.DeliveryStart}}, Facts: true, Rules: msg.RulesUnified,
		})

		if len(o.Steps) != 2 {
			t.Fatalf("%s: got the steps %+v and the fault %q, want two steps", c.name, o.Steps, o.Fault)
		}
		if got := fmt.Sprintf("%x %x", o.Steps[0].Hash, o.Steps[1].Hash); got != c.want {
			t.Errorf("%s: got the hashes %s, want %s", c.name, got, c.want)
		}
	}
}
