//go:build integration

package consoletest

import (
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

func TestOperatorSendsARequestAndSeesTheReply(t *testing.T) {
	t.Parallel()
	oracle := holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("oracle")
	consult := holdfast.NewRequest[int, int](oracle, "consult")
	s := serve(t, func(c *server.Config) {
		c.App = holdfast.NewApp("delphi", oracle.Handle(holdfast.Plain(func(ctx *holdfast.WorkflowContext) error {
			asked, err := consult.Receive(ctx).Await(ctx)
			if err == nil {
				asked.Reply(ctx, 1111*asked.In, nil)
			}
			return err
		})))
	})
	must(oracle.Submit(s.client, "o", holdfast.None))
	s.open("/ui/workflows/oracle/o").press("Call consult…", "handler=consult&json=7").has("waits up to 5 seconds").confirm("").has("7777")
	s.until("/ui/workflows/oracle/o", "reply to consult")
}
