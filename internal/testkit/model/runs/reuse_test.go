//go:build integration

package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file starts one ID again and again, with each conflict policy. A twin predicts the run of each start.

// offer is a start that a parent or a handler makes.
type offer struct {
	Policy holdfast.ConflictPolicy
	Input  int
}

// farewell tells a run how to end.
type farewell struct {
	Fails bool
	After string
}

var (
	booking   = holdfast.NewWorkflow[int, string]("booking")
	finish    = holdfast.NewSignal[farewell](booking, "finish")
	stall     = holdfast.NewActivity[holdfast.Void, holdfast.Void]("stall")
	stallOnce = holdfast.NewActivity[holdfast.Void, holdfast.Void]("stall-once")
	broker    = holdfast.NewWorkflow[offer, string]("broker")
	desks     = holdfast.NewEntity[int]("desk")
	post      = holdfast.NewUpdate[offer, holdfast.Void](desks, "post")
)

func policyOf(n *script.Node) holdfast.Option { return holdfast.OnConflict(offerOf(n).Policy) }

func offerOf(n *script.Node) offer {
	return offer{holdfast.ConflictPolicy(n.Word("policy")), n.Int("input")}
}

// bookingApp has a run whose result or error names the line of its start, which a carried header tells it.
func bookingApp(context.Context) *holdfast.App {
	return holdfast.NewApp("bookings", holdfast.Carry("line"),
		booking.Handle(func(ctx flow, in int) (string, error) {
			name := runName(holdfast.HeaderFrom(ctx.Context(), "line"), in)
			end, err := finish.Receive(ctx).Await(ctx)
			if end.Fails {
				return "", errors.Join(errRefused.Withf("%s", name), prepareFailure(ctx, end.After))
			}
			return name, err
		}),
		stall.Handle(holdfast.Plain(awaitTimeout), holdfast.Timeout(moment), holdfast.Retry{Attempts: 2, First: moment}),
		stallOnce.Handle(holdfast.Plain(awaitTimeout), holdfast.Timeout(moment), holdfast.AtMostOnce()),
		broker.Handle(func(ctx flow, o offer) (string, error) {
			return booking.Call(ctx, firstID, o.Input, holdfast.OnConflict(o.Policy))
		}),
		post.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], o offer) error {
			booking.Send(ctx, firstID, o.Input, holdfast.OnConflict(o.Policy))
			return nil
		})))
}

func awaitTimeout(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// prepareFailure does the work after which a run fails, and returns the error of that work.
func prepareFailure(ctx flow, after string) error {
	switch after {
	case script.AfterTimeout:
		return errorOf(stall.Call(ctx, holdfast.None))
	case script.AfterDoubt:
		return errorOf(stallOnce.Call(ctx, holdfast.None))
	case script.AfterRefund:
		ctx.OnFailure(func(flow) error { return nil })
	case script.AfterRefusedRefund:
		ctx.OnFailure(func(flow) error { return holdfast.ErrDenied })
	case script.AfterCancellation:
		_ = ctx.Sleep(time.Hour)
	}
	return nil
}

// runNames finds the result of runName in the message of an error.
var runNames = regexp.MustCompile(`run of line \d+ with \d+`)

func runName(line string, input int) string {
	return fmt.Sprintf("run of line %s with %d", line, input)
}

// booker does the actions of a case.
type booker struct {
	*site
	twin    bookingTwin
	opens   []*script.Node
	parents []*script.Node
	atEnd   []func() // compare the results of starts
}

func reuse(s *site) history {
	b := &booker{site: s, twin: bookingTwin{runs: map[int]*twinRun{}, left: map[int]bool{}}}
	b.start(bookingApp)
	defer b.crash()
	for _, n := range s.root.Body {
		b.act(n)
		pass(time.Second)
		b.compareStatus(n.Line)
	}
	b.end("terminate", farewell{})
	for _, compare := range b.atEnd {
		compare()
	}
	return history{records: b.partner.recorded()}
}

func (b *booker) act(n *script.Node) {
	switch n.Op {
	case "open":
		b.opens = append(b.opens, n)
		b.open(n, n.Line)
	case "retry":
		if len(b.opens) > 0 {
			b.open(b.opens[n.Int("n")%len(b.opens)], n.Line)
		}
	case "call":
		b.call(n)
	case "post":
		b.twin.start(n, n.Line)
		b.must(errorOf(post.Call(b.client, "desk", offerOf(n), lineHeader(n.Line))))
	case "leave":
		if len(b.parents) > 0 {
			b.leave(b.parents[n.Int("n")%len(b.parents)])
		}
	case "crash":
		b.crash()
		b.start(bookingApp)
	case "stop":
		b.shutDown()
		b.start(bookingApp)
	default:
		b.end(n.Op, farewell{n.Has("fails"), n.Word("after")})
	}
}

func lineHeader(line int) holdfast.Option { return holdfast.Header("line", strconv.Itoa(line)) }

// open submits a start, or retries it in a later line.
func (b *booker) open(n *script.Node, line int) {
	want := b.twin.start(n, line)
	key := holdfast.IdempotencyKey(strconv.Itoa(n.Line))
	started, err := booking.Submit(b.client, firstID, n.Int("input"), policyOf(n), key, lineHeader(line))
	if want == nil || err != nil {
		b.compare(line, "the response", b.outcomeOf("accepted", err), want.outcome())
		return
	}
	b.atEnd = append(b.atEnd, func() {
		b.compare(line, "the result", b.outcomeOf(started.Await(b.client)), want.outcome())
		again := b.outcomeOf(booking.Call(b.client, firstID, n.Int("input"), policyOf(n), key))
		b.compare(line, "the result of a last retry", again, want.outcome())
	})
}

func (b *booker) call(n *script.Node) {
	want := b.twin.start(n, n.Line)
	b.parents = append(b.parents, n)
	id := strconv.Itoa(n.Line)
	b.must(errorOf(broker.Submit(b.client, id, offerOf(n), lineHeader(n.Line))))
	b.atEnd = append(b.atEnd, func() {
		outcome := want.outcome()
		if b.twin.left[n.Line] {
			outcome = "cancelled"
		}
		b.compare(n.Line, "the parent's result", b.outcomeOf(broker.Result(b.client, id)), outcome)
	})
}

func (b *booker) leave(parent *script.Node) {
	if b.twin.leave(parent.Line) {
		b.must(broker.Cancel(b.client, strconv.Itoa(parent.Line)))
	}
}

// end ends the run, if one is open.
func (b *booker) end(way string, end farewell) {
	run := b.twin.present
	if run == nil || run.status != "running" {
		return
	}
	switch way {
	case "cancel":
		run.status = "cancelled"
		b.must(booking.Cancel(b.client, firstID))
	case "terminate":
		run.status = "terminated"
		b.must(booking.Terminate(b.client, firstID))
	default:
		run.status = map[bool]string{false: "completed", true: "failed"}[end.Fails]
		run.mayStand = end.Fails && (end.After == script.AfterDoubt || end.After == script.AfterRefusedRefund)
		b.must(finish.Submit(b.client, firstID, end))
		if run.unwanted = end.Fails && end.After == script.AfterCancellation; run.unwanted {
			b.must(booking.Cancel(b.client, firstID))
		}
	}
}

// compareStatus would also notice a run that no start has waited for.
func (b *booker) compareStatus(line int) {
	want := "not_found"
	if b.twin.present != nil {
		want = b.twin.present.status
	}
	status, err := booking.Status(b.client, firstID)
	b.compare(line, "the status", b.outcomeOf(status.Status, err), want)
}

// outcomeOf returns a result, the message of a run's own error, or the code of any other.
func (s *site) outcomeOf(result string, err error) string {
	failure, ok := errors.AsType[*holdfast.Error](err)
	switch {
	case !ok:
		s.must(err)
		return result
	case errors.Is(err, errRefused):
		return "failed: " + cmp.Or(runNames.FindString(failure.Message), failure.Message)
	}
	return failure.Code
}

// compare notes a value and its prediction for judgeValues.
func (s *site) compare(line int, what, got, want string) {
	of := request{Key: fmt.Sprint("line ", line, ", ", what)}
	s.partner.note(record{request: of, event: sent, fields: map[string]string{"the value": want}})
	s.partner.note(record{request: of, event: received, fields: map[string]string{"the value": got}})
}
