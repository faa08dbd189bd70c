//go:build integration

package consoletest

import (
	"errors"
	"math"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/tour/shop"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: the pages tell the truth about runs in unusual conditions. Method: the id of an errand says
// what it does, on a real server.

type parcel struct {
	Kilos int
	Note  string
}

var (
	errand = holdfast.NewWorkflow[holdfast.Void, string]("errand")
	agree  = holdfast.NewSignal[bool](errand, "agree")
	depots = holdfast.NewEntity[int]("depot-of-the-customer")
	store  = holdfast.NewUpdate[parcel, int](depots, "store-the-parcel")
)

// withErrands adds errands to the app. Another weight is another version of their code.
func withErrands(kilos int) server.Option {
	run := func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		switch do, _, _ := strings.Cut(ctx.ID(), "-"); do {
		case "declined":
			return "", shop.ErrDeclined
		case "plain":
			return "", errors.New("the airline does not answer")
		case "never":
			return "", ctx.Sleep(math.MaxInt64)
		case "tail":
			return visits.Tail(ctx, "next", "a")
		case "long":
			_, err := store.Call(ctx, strings.Repeat("acme/", 20), parcel{Note: strings.Repeat("x", 5000)})
			return "", errors.Join(err, errMail.Withf("%s", strings.Repeat("a long text ", 50)))
		case "undo":
			if _, err := shop.Pay.Call(ctx, ctx.ID(), 5); err != nil {
				return "", err
			}
			ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error { _, err := shop.Pay.Call(ctx, ctx.ID(), -5); return err })
			ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error { _, err := store.Call(ctx, "tidy", parcel{}); return err })
			_, err := mail.Call(ctx, "nobody")
			return "", err
		case "parent":
			return errand.Call(ctx, "child", holdfast.None)
		case "other":
			if kilos > 1 {
				return "", ctx.Sleep(time.Hour)
			}
		}
		if _, err := store.Call(ctx, "main", parcel{Kilos: kilos}); err != nil {
			return "", err
		}
		if agreed, err := agree.Receive(ctx).Await(ctx); err != nil || !agreed {
			return "", errors.Join(err, errors.New("it was not agreed"))
		}
		return "agreed", nil
	}
	return func(c *server.Config) {
		c.App = holdfast.NewApp("shop", c.App, errand.Handle(run), store.Handle(func(ctx *holdfast.UpdateContext[int], p parcel) (int, error) {
			ctx.State += p.Kilos
			return ctx.State, nil
		}))
	}
}

// errand starts an errand, and returns its page once that has a text.
func (s *site) errand(id, text string, options ...holdfast.SendOption) *view {
	s.Helper()
	must(errand.Submit(s.client, id, holdfast.None, options...))
	return s.until("/ui/workflows/errand/"+id, text)
}

func (v *view) lacksHTML(html string) *view {
	v.Helper()
	if strings.Contains(v.html, html) {
		v.Fatalf("%s has %s: %s", v.address, html, v.html)
	}
	return v
}

// red is the beginning of a red mark.
const red = `class="mark stop"`

func TestExpectedErrorIsNoTrouble(t *testing.T) {
	t.Parallel()
	s := serve(t, withErrands(1))
	s.errand("declined", "with an error that the application expects").lacksHTML(red).lacksHTML(`"error notice">`)
	s.until("/ui/", "All is well.").has("errand declined (expected)").lacksHTML(red).lacks("has failed")
	s.open("/ui/workflows").has("failed as expected").lacksHTML(red).lacks("declined declined")
	s.errand("plain", "It failed").lacks("Restart from step")
	s.open("/ui/").has("1 workflow has failed.").lacks("from the step").lacks("errand/declined")
	s.open("/ui/workflows").has("the airline does not answer").lacks("failed the airline")
}

func TestVersionsAreShownOnlyIfTheyAreKnown(t *testing.T) {
	t.Parallel()
	s := serve(t, withErrands(1))
	s.errand("a", "Under way").lacks("unknown").lacksHTML("<dt>Code")
	s.open("/ui/").lacks("unknown").lacksHTML("<dt>Code")
	s = serve(t, withErrands(1), func(c *server.Config) { c.App = holdfast.NewApp("shop", c.App, holdfast.Version("v7")) })
	s.errand("a", "Codev7")
	s.open("/ui/").has("Codev7")
}

func TestFinishedStepShowsItsInput(t *testing.T) {
	t.Parallel()
	s := serve(t, withErrands(1))
	s.open(s.errand("a", "signal agree").address + "?step=1").has("InputKilos: 1").lacks("outline")
	s.open(s.errand("long", "It failed").address + "?step=1").has(`InputNote: "xxx`).has("Only an outline of its 5 021 bytes is kept.")
}

func TestFieldOfANumberIsCheckedByTheBrowser(t *testing.T) {
	t.Parallel()
	if page := serve(t).open("/ui/entities/till/a").html; !regexp.MustCompile(`<input name="in.input"[^>]* pattern="[^>]* required>`).MatchString(page) {
		t.Errorf("want a required field with a pattern: %s", page)
	}
}

func TestRunsThatDoNotFitAreCountedAndAccepted(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	same := func(c *server.Config) { c.DataDir = data }
	t.Run("earlier code", func(t *testing.T) {
		s := serve(t, same, withErrands(1))
		for _, id := range []string{"a", "b", "c", "other"} {
			s.errand(id, "waits for the signal agree")
		}
	})
	s := serve(t, same, withErrands(2))
	s.until("/ui/", "4 open runs are not compatible with the code.")
	s.open("/ui/stuck").has("Accept all 3…")
	s.open("/ui/workflows/errand/other").has("are not compatible with the code").lacks("Accept…")
	one := s.open("/ui/workflows/errand/a").has("Kilos was 1 and is now 2").has("InputKilos: 1")
	one.press("Accept…", "").has("Accept the differences of errand/a?").confirm("")
	s.until(one.address, "accepted Kilos of call").has("Under way").lacks("restarted here").lacks("Accept…")
	s.until("/ui/", "3 open runs are not compatible with the code.").press("Accept all 2…", "").confirm("").has("Accepted the differences of 2 workflows")
	s.until("/ui/", "1 open run is not compatible with the code.").has("3 other workflows are under way without an error").lacks("Accept…")
}

func TestTimerThatNeverFiresHasNoDate(t *testing.T) {
	t.Parallel()
	s := serve(t, withErrands(1))
	s.errand("never", "It waits for a timer that never fires.").has("Firesnever").lacks("2262")
	s.open("/ui/workflows").has("waits for a timer that never fires")
	s.open("/ui/schedules").has("step 1 never").lacks("2262")
}

func TestTailCallLeadsToItsTarget(t *testing.T) {
	t.Parallel()
	s := serve(t, withErrands(1))
	s.errand("tail", "tail call to visit/next, and waits for that result")
	s.until("/ui/workflows/visit/next", "waits for the signal leave").press("Send leave", "handler=leave&in.input=bye").confirm("")
	s.until("/ui/workflows/errand/tail", "It completed").follow("visit/next").has("bye")
}
