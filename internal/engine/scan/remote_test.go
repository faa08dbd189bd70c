package scan

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestTargetOfARequestDependsOnlyOnItsEnvelope(t *testing.T) {
	const head = `{"sender":"order/1","kind":"purse","key":"a,\"input,","handler":"debit"`
	remoteOutbox := msg.Ref{Kind: "remote.partner", Key: "hash"}

	for _, rest := range []string{
		`}`,
		`,"input":{"kind":"other","input":1},"since":1}`,
		`,"input_base64":"AA==","content_type":"a/b"}`,
		`,"since":1,"headers":{"a":"x","input-id":"y"}}`,
	} {
		input := msg.Payload{Body: []byte(head + rest)}
		if got := string(envelopeOf(input).Body); got != head+"}" {
			t.Errorf("%s: got the envelope %s, want %s}", rest, got, head)
		}
		if got := new(Scan).remoteTarget(remoteOutbox, msg.HandlerRequest, input); got != `purse/a,"input,` {
			t.Errorf("%s: got the target %q, want that of %s", rest, got, head)
		}
	}
}

func TestOtherInputsHaveNoTarget(t *testing.T) {
	for _, body := range []string{``, `5`, `[]`, `{}`, `{"sender":`, `{"sender":{},"kind":"purse"}`, `{"workflow":"crate"}`} {
		if got := new(Scan).remoteTarget(msg.Ref{Kind: "remote.partner"}, msg.HandlerRequest, msg.Payload{Body: []byte(body)}); got != "" {
			t.Errorf("%s: got the target %q, want none", body, got)
		}
	}
}
