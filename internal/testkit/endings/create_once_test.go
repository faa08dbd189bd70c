//go:build integration

package endings

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

var (
	members  = holdfast.NewEntity[string]("member")
	greet    = holdfast.NewUpdate[void, string](members, "greet")
	payBonus = holdfast.NewActivity[void, string]("pay-bonus")
)

// membership returns a kind whose OnCreate pays a bonus, which takes ten seconds and ends with an error that may be nil.
func membership(s *site, handlesUnknown bool, failure error) holdfast.Part {
	open := func(ctx *holdfast.InitContext) (string, error) {
		receipt, err := payBonus.Call(ctx, void{})
		if handlesUnknown && errors.Is(err, holdfast.ErrOutcomeUnknown) {
			return "unknown", nil
		}
		return receipt, err
	}
	return holdfast.Parts{
		members.Options(holdfast.EntityOptions[string]{OnCreate: open}),
		greet.Handle(func(ctx *holdfast.UpdateContext[string], _ void) (string, error) { return ctx.State, nil }),
		payBonus.Handle(func(context.Context, void) (string, error) {
			s.effect("bonus")
			time.Sleep(10 * time.Second)
			return "paid", failure
		}, holdfast.AtMostOnce()),
	}
}

func TestOnCreateRepeatsNoActivityWithAtMostOnceWhoseOutcomeIsUnknown(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(membership(s, false, nil))
		s.must(errorOf(greet.Submit(s.c, "ann", void{})))
		time.Sleep(time.Second)
		s.crash()
		s.must(errorOf(greet.Submit(s.c, "ann", void{})))

		s.wantEffects("bonus")
		if got := s.get("/v1/parked"); !strings.Contains(got, "handles ErrOutcomeUnknown") {
			t.Errorf("got the parked entities %s, want the member with the cure", got)
		}

		s.app = holdfast.NewApp("shop", membership(s, true, nil))
		s.crash()
		if got, err := greet.Call(s.c, "ann", void{}); got != "unknown" || err != nil {
			t.Errorf("got %q and %v, want the state that the new code makes", got, err)
		}
		s.wantEffects("bonus")
	})
}

func TestOnCreateRunsAgainAfterARefusalOfItsActivity(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(membership(s, false, errRefused))
		for range 2 {
			if _, err := greet.Call(s.c, "ann", void{}); !errors.Is(err, errRefused) {
				t.Errorf("got %v, want the refusal", err)
			}
		}
		s.wantEffects("bonus, bonus")
	})
}
