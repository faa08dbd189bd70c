//go:build integration

package embedding

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: queries and terminations reach a run that is busy with steps, from either node of a cluster.
func TestLoopOfStepsInAClusterAnswersAndEnds(t *testing.T) {
	pages := holdfast.NewLoop[int]("pages")
	current := holdfast.NewQuery[string, int](pages, "current")
	nodes := twoNodes(t, func() *holdfast.App {
		return appOf(pages.Handle(func(ctx flow, page *int) (bool, error) {
			current.Answer(ctx, func(string) (int, error) { return *page, nil })
			*page++
			return holdfast.Step(ctx, "import", func(ctx context.Context) (bool, error) {
				if holdfast.AttemptFrom(ctx).Number == 1 {
					return false, holdfast.RetryAfter(errors.New("busy"), 20*time.Millisecond)
				}
				return false, nil
			}, holdfast.Retry{})
		}))
	})
	must(pages.Submit(nodes[0].c, "1", 0))
	first := must(current.Call(nodes[0].c, "1", ""))
	equal(t, must(current.Call(nodes[1].c, "1", "")) > first, true)
	is(t, pages.Terminate(nodes[1].c, "1"), nil)
}
