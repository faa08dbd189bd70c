package cli

import (
	"testing"
	"time"
)

func TestNestedCallsOfACommandEndTogether(t *testing.T) {
	c := &commands{timeout: time.Hour}
	outer, cancelOuter := c.bounded(t.Context())
	defer cancelOuter()
	inner, cancelInner := c.bounded(outer)
	defer cancelInner()
	if inner.Done() != outer.Done() {
		t.Error("the inner call has a timer of its own, so its caller may not see the timeout")
	}
}
