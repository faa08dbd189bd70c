//go:build integration

package consoletest

import (
	"context"
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
)

func TestTimelineShowsTheRetriesOfALocalStep(t *testing.T) {
	t.Parallel()
	parcels := holdfast.NewWorkflow[int, int]("parcel")
	s := serve(t, query.SQL(), func(c *server.Config) {
		c.App = holdfast.NewApp("post", parcels.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
			return holdfast.Step(ctx, "weigh", func(ctx context.Context) (int, error) {
				if n := holdfast.AttemptFrom(ctx).Number; n < 3 {
					return 0, fmt.Errorf("no scales in attempt %d", n)
				}
				return 7, nil
			}, holdfast.Retry{First: time.Millisecond})
		}))
	})
	must(parcels.Call(s.client, "p", 0))
	s.open("/v1/workflows/parcel/p/steps").has(`"retries":2`).has("no scales in attempt 2")
	s.open("/ui/workflows/parcel/p?step=1").has("2 retries").has("no scales in attempt 2")
	s.open("/ui/query?sql=" + url.QueryEscape("SELECT 'failed ' || attempts || ' times' FROM steps")).has("failed 2 times")
}
