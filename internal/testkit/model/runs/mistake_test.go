//go:build integration

package runs

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the family whose code has mistakes. Its developer corrects the one for which the run is parked, and no other.

// round is the state of a loop, and the input of a run.
type round struct {
	Number int
	Retry  bool // of a first round that has failed
}

const roundsOfACase = 3

var (
	roundLoop = holdfast.NewLoop[round]("round-loop")
	roundFlow = holdfast.NewWorkflow[round, round]("round")
	delivery  = holdfast.NewWorkflow[string, string]("delivery")
	fulfil    = holdfast.NewActivity[string, task]("fulfil") // its input is its effect
)

// reasons has a text in the reason for parking, by the argument that makes the mistake.
var reasons = map[string]string{
	"fixed": "earlier run or pass", "keeps": "same future again", "keyed": "IdempotencyKey", "dropped": "can begin",
}

// developer has a case, and the corrections of its program so far.
type developer struct {
	*site
	mended []string

	shipping *site // nil unless the case is far
	port     livetest.Port
}

// roundCode is the program of one server.
type roundCode struct {
	*site
	mended []string
}

func (c roundCode) fulfilPart() holdfast.Part {
	return fulfil.Handle(func(_ context.Context, effect string) (task, error) {
		c.partner.note(record{request: request{Key: effect}, event: done})
		return task{}, nil
	})
}

var deliveryPart = delivery.Handle(func(ctx flow, id string) (string, error) { return id, errorOf(fulfil.Call(ctx, id)) }).Retain(year)

func (d *developer) app(context.Context) *holdfast.App {
	c := roundCode{d.site, slices.Clone(d.mended)}
	deliveries := holdfast.Part(deliveryPart)
	if d.shipping != nil {
		deliveries = holdfast.Remote("shipping", holdfast.Dial("localhost", client.WithHTTPClient(d.port.Client())), delivery)
	}
	return holdfast.NewApp("rounds", c.fulfilPart(), deliveries, roundLoop.Handle(c.pass), roundFlow.Handle(c.run).Retain(script.RoundRetention*time.Millisecond))
}

func (c roundCode) pass(ctx flow, r *round) (bool, error) {
	if r.Number > 0 && c.root.Has("apart") && c.root.Word("rounds") != "runs" {
		_ = ctx.Sleep(c.root.Time("apart")) // nothing cancels the run
	}
	err := c.body(ctx, *r)
	r.Number++
	return r.Number == roundsOfACase, err
}

func (c roundCode) run(ctx flow, r round) (round, error) {
	if last, err := c.pass(ctx, &r); last || err != nil || c.root.Word("rounds") == "runs" {
		return r, err
	}
	return roundFlow.Tail(ctx, ctx.ID(), r)
}

// makes reports whether the code has a mistake at a node.
func (c roundCode) makes(n *script.Node, mistake string) bool {
	return n.Has(mistake) && !slices.Contains(c.mended, mistake)
}

// effectOf names the effect of a statement in a round. It is also the ID of a child.
func effectOf(n *script.Node, number int) string {
	if n.Has("fixed") {
		return fmt.Sprint(n.Op, "-", n.Line)
	}
	return fmt.Sprint(n.Op, "-", n.Line, "-", number)
}

func (c roundCode) body(ctx flow, r round) error {
	for _, n := range c.root.Body {
		if err := c.statement(ctx, n, effectOf(n, r.Number)); err != nil {
			return err
		}
	}
	if c.root.Has("retried") && r.Number == 0 && !r.Retry {
		return errRefused
	}
	return nil
}

func (c roundCode) statement(ctx flow, n *script.Node, effect string) error {
	switch {
	case n.Op == "order":
		return c.order(ctx, n, effect)
	case n.Op == "sum":
		return c.sum(ctx, n, effect)
	case n.Op == "post" && c.makes(n, "keyed"):
		fulfil.Send(ctx, effect, holdfast.IdempotencyKey(effect))
	case n.Op == "post":
		fulfil.Send(ctx, effect)
	case n.Op == "linger":
		fulfil.Start(ctx, effect)
		return ctx.Sleep(time.Minute)
	case n.Has("stopped"):
		scope, stop := ctx.WithCancel()
		defer stop()
		fulfil.Start(scope, effect)
	case c.makes(n, "dropped"):
		fulfil.Start(ctx, effect)
	case n.Op == "receipt":
		return errorOf(fulfil.Call(ctx, effect))
	}
	return nil
}

func (c roundCode) order(ctx flow, n *script.Node, id string) error {
	var options []holdfast.CallOption
	if n.Has("attach") || (n.Has("fixed") && !c.makes(n, "fixed")) {
		options = append(options, holdfast.OnConflict(holdfast.Attach))
	}
	if n.Has("announced") {
		delivery.Send(ctx, id, id)
		_ = ctx.Sleep(n.Time("announced")) // nothing cancels the run
	}
	if n.Has("twice") {
		_, _ = delivery.Call(ctx, id, id, options...) // the second call has the same outcome
	}
	return errorOf(delivery.Call(ctx, id, id, options...))
}

// sum has an effect with the sum of 1, 2 and 4.
func (c roundCode) sum(ctx flow, n *script.Node, effect string) error {
	var open []holdfast.Awaitable
	values := map[holdfast.Awaitable]int{}
	for _, value := range []int{1, 2, 4} {
		open = append(open, ctx.Timer(time.Duration(value)*time.Second))
		values[open[len(open)-1]] = value
	}

	sum := 0
	for range values {
		first, err := holdfast.Select(ctx, open...)
		if err != nil {
			return err
		}
		sum += values[first]
		if !c.makes(n, "keeps") {
			open = slices.DeleteFunc(open, func(timer holdfast.Awaitable) bool { return timer == first })
		}
	}
	return errorOf(fulfil.Call(ctx, fmt.Sprint(effect, "=", sum)))
}

// develop runs all rounds, and notes the parkings and effects beside their predictions.
func develop(s *site) history {
	d := &developer{site: s}
	if s.root.Has(script.Far) {
		d.shipping = newSite(s.t, s.root)
		d.shipping.start(func(context.Context) *holdfast.App {
			return holdfast.NewApp("shipping", roundCode{site: s}.fulfilPart(), deliveryPart)
		})
		defer d.shipping.crash()
		d.port.Open(d.shipping.server.Handler())
		defer d.port.Close()
	}
	d.start(d.app)
	defer d.crash()

	next := round{}
	if s.root.Has("retried") {
		s.compare(0, "the first try", d.complete(next), "failed")
		next.Retry = true
	}
	for ; next.Number == 0 || (next.Number < roundsOfACase && s.root.Word("rounds") == "runs"); next.Number++ {
		s.compare(0, fmt.Sprint("round ", next.Number), d.complete(next), "completed")
		if s.root.Word("rounds") == "runs" && next.Number < roundsOfACase-1 {
			pass(s.root.Time("apart"))
		}
	}

	effects := map[string]bool{} // a crash may repeat one
	for _, r := range (history{records: s.partner.recorded()}).all(done) {
		effects[r.Key] = true
	}
	s.compare(0, "the effects", fmt.Sprint(slices.Sorted(maps.Keys(effects))), fmt.Sprint(effectsOf(s.root)))
	s.compare(0, "the parkings", fmt.Sprint(d.mended), fmt.Sprint(mistakesOf(s.root)))
	return history{records: s.partner.recorded()}
}

// complete starts a run, corrects its mistakes, and returns its last status.
func (d *developer) complete(r round) string {
	w := roundFlow
	if d.root.Word("rounds") == "passes" {
		w = roundLoop.Workflow
	}
	d.must(errorOf(w.Submit(d.client, firstID, r, holdfast.OnConflict(holdfast.RejectIfOpen))))
	for _, n := range d.root.Body {
		if n.Op == "crash" {
			pass(n.Time("for"))
			d.crash()
			d.start(d.app)
		}
	}

	sleeps := d.root.Time("apart")
	for _, n := range d.root.Body {
		if n.Has("announced") {
			sleeps += n.Time("announced")
		}
	}
	for end := time.Now().Add(roundsOfACase * (sleeps + 4*patience)); ; {
		pass(2 * patience)
		status, err := w.Status(d.client, firstID)
		d.must(err)
		if status.Status == "running" && status.Parked == "" && time.Now().Before(end) {
			continue
		}
		if status.Parked == "" || !d.mend(status.Parked) {
			return status.Status + status.Parked
		}
		d.shutDown()
		d.start(d.app)
	}
}

// mend corrects the mistake that a reason names. It reports false if the code has no such mistake left.
func (d *developer) mend(reason string) bool {
	for mistake, text := range reasons {
		if strings.Contains(reason, text) && strings.Contains(reason, "mistake_test.go:") && !slices.Contains(d.mended, mistake) {
			d.mended = append(d.mended, mistake)
			return true
		}
	}
	return false
}
