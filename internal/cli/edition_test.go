//go:build integration

package cli

import (
	"testing"

	"github.com/holdfast-io/holdfast"
)

func TestCommandsShowAndSelectEditions(t *testing.T) {
	t.Parallel()
	talk := holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("talk")
	end := holdfast.NewSignal[holdfast.Void](talk, "end")
	listen := func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (holdfast.Void, error) {
		return end.Receive(ctx).Await(ctx)
	}
	c, restart := serveFeed(t)
	restart(talk.Handle(listen))
	c.expect("workflow start talk older", "")
	c.await("workflows --edition 1", `older.*signal end`)
	restart(talk.Handle(listen).Edition(2).Earlier(1, listen))
	c.expect("workflow start talk newer", "")
	c.await("workflow describe talk newer", `(?m)^edition:? +2$`)
	c.expect("workflow describe talk newer --json", `"edition": ?2`)
	c.expect("workflows --edition 1", `^WORKFLOW.*\ntalk +older .*\n$`)
	c.expect("workflows --edition 2", `^WORKFLOW.*\ntalk +newer .*\n$`)
	c.expect("workflows --edition 3", "no run matches")
	for _, invalid := range []string{"", "0", "two"} {
		c.expect("workflows --edition="+invalid, "edition.*(want a number|has no value)")
		c.expect("bulk workflows cancel --yes --edition="+invalid, "edition.*(want a number|has no value)")
	}
	c.expect("bulk workflows cancel --name talk --edition 1 --yes", "")
	c.await("workflows --is cancelled", `^WORKFLOW.*\ntalk +older .*\n$`)
	c.expect("workflows --is active", `^WORKFLOW.*\ntalk +newer .*\n$`)
}
