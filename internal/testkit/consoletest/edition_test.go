//go:build integration

package consoletest

import (
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

func TestOperatorFollowsAnEditionAndCancelsOnlyItsRuns(t *testing.T) {
	t.Parallel()
	talk := holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("talk")
	end := holdfast.NewSignal[holdfast.Void](talk, "end")
	listen := func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (holdfast.Void, error) {
		return end.Receive(ctx).Await(ctx)
	}
	data := t.TempDir()
	deploy := func(t *testing.T, binding holdfast.Part, id string) *site {
		s := serve(t, func(c *server.Config) { c.DataDir, c.App = data, holdfast.NewApp("talks", binding) })
		must(talk.Submit(s.client, id, holdfast.None))
		return s
	}
	t.Run("before", func(t *testing.T) {
		deploy(t, talk.Handle(listen).Edition(2), "with-ada").until("/ui/workflows/talk/with-ada", "Edition2")
	})
	s := deploy(t, talk.Handle(listen).Edition(3).Earlier(2, listen), "with-bob")
	s.until("/ui/workflows/talk/with-bob", "Edition3")
	list := s.open("/ui/workflows/talk/with-ada").follow("2")
	list.has("Only runs of edition 2").has("with-ada").lacks("with-bob").has("--edition 2")
	list.follow("Show all").has("with-ada").has("with-bob").lacks("Only runs of edition")
	list.press("Cancel…", "all=true").confirm("")
	s.until("/ui/workflows?is=cancelled", "with-ada").lacks("with-bob")
	s.open("/ui/workflows?is=active").has("with-bob")
	s.open("/ui/workflows?edition=two").has("want a number")
}
