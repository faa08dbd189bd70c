//go:build integration

package embedding

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

func TestBulkErasureNamesADelayedStartingSignal(t *testing.T) {
	inbox := holdfast.NewWorkflow[void, void]("inbox")
	posted := holdfast.NewSignal[string](inbox, "posted", holdfast.StartsRun())
	plain := holdfast.NewSignal[string](inbox, "plain")
	owner := holdfast.NewAttribute[string](inbox, "owner")
	app := appOf(inbox.Handle(func(ctx flow, none void) (void, error) {
		owner.Set(ctx, must(posted.Receive(ctx).Await(ctx)))
		return none, nil
	}))
	inBubble(t, func(t *testing.T, r *rig) {
		later := holdfast.After(time.Hour)
		is(t, posted.Submit(r.start(app).c, "used", "bob"), nil)
		must(inbox.Result(r.c, "used"))
		is(t, posted.Submit(r.c, "used", "ann", later), nil)
		is(t, posted.Submit(r.c, "new", "ann", later), nil)
		is(t, posted.Submit(r.c, "other", "cy", later), nil)
		is(t, plain.Submit(r.c, "early", "ann", later), nil)
		r.stop()
		r.start(app)

		const erase = "POST /v1/bulk/workflows/erase?until=0s&name=inbox&"
		const both = `"left":\[{"type":"later_run","kind":"inbox","key":"new"[^}]*"has_value":true[^}]*},{"type":"later_run","kind":"inbox","key":"used"`
		byText := r.send(erase+"find=ann", "")
		matches(t, byText, both, `"not_begun":2`)
		lacks(t, byText, `"other"`)
		matches(t, r.send(erase+"attribute=owner=ann", ""), both, `"key":"other"`, `"not_begun":3`)

		matches(t, r.send("POST /v1/erase/inbox/new", ""), "^200")
		time.Sleep(2 * time.Hour)
		is(t, errorOf(inbox.Result(r.c, "new")), holdfast.ErrNotFound)
	})
}
