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
		matches(t, r.send(erase+"attribute=owner=ann", ""), both, `"not_begun":3`,
			`"key":"new"[^}]*the signal has the value`, `"key":"other"[^}]*no selected run: if`)

		matches(t, r.send("POST /v1/erase/inbox/new", ""), "^200")
		time.Sleep(2 * time.Hour)
		is(t, errorOf(inbox.Result(r.c, "new")), holdfast.ErrNotFound)
	})
}

func TestBulkErasureNamesADueStartingSignalThatARunCannotTake(t *testing.T) {
	inbox := holdfast.NewWorkflow[void, void]("inbox")
	posted := holdfast.NewSignal[string](inbox, "posted", holdfast.StartsRun())
	app := appOf(inbox.Handle(func(ctx flow, _ void) (void, error) {
		for {
			if must(posted.Receive(ctx).Await(ctx)) == "poison" {
				panic("poisoned")
			}
		}
	}))
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(app)
		for id, first := range map[string]string{"open": "bob", "paused": "bob", "parked": "poison"} {
			is(t, posted.Submit(r.c, id, first), nil)
		}
		time.Sleep(time.Hour)
		is(t, inbox.Pause(r.c, "paused"), nil)
		for _, id := range []string{"open", "paused", "parked"} {
			is(t, posted.Submit(r.c, id, "ann"), nil)
		}
		time.Sleep(time.Minute)

		const erase = "POST /v1/bulk/workflows/erase?until=0s&name=inbox&find="
		got := r.send(erase+"ann", "")

		matches(t, got, `"type":"later_run","kind":"inbox","key":"parked"`, `"type":"later_run","kind":"inbox","key":"paused"`, `"not_begun":2`)
		lacks(t, r.send(erase+"cy", ""), "later_run")

		// The remedy works there too.
		matches(t, r.send("POST /v1/bulk/waiting/end?until=0s&kind=inbox", ""), `"failed":0`)
		lacks(t, r.send(erase+"ann", ""), "later_run")
	})
}
