//go:build integration

package model

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the laws of an activity's requests, for the family script.Attempts.

const (
	lawBasketOnce    = "an activity's request takes effect once"
	lawBasketEnds    = "an activity ends when its entities and its partner work"
	lawBasketRefusal = "an activity fails only with a stored refusal, and names RetryAfter"
	lawBasketLoss    = "a resumed loop that loses an equal request fails, and says so"
)

// basketItem is the input of an update. Line is that of its basket.
type basketItem struct {
	Line int
	Name string
}

// basketOrder is the input of an activity.
type basketOrder struct {
	Line    int
	UpAgain time.Time // the end of the partner's outage
}

var (
	tills      = holdfast.NewEntity[[]basketItem]("till")
	tillRing   = holdfast.NewUpdate[basketItem, holdfast.Void](tills, "ring")
	basketFlow = holdfast.NewWorkflow[basketOrder, holdfast.Void]("basket")
	basketJob  = holdfast.NewActivity[basketOrder, holdfast.Void]("fill")

	errSoldOut = holdfast.NewError("sold_out", holdfast.Exhausted)
)

// basketResult has the observations of a basket.
type basketResult struct {
	node   *script.Node
	status string
	err    error
	bought []string
}

func checkAttempts(t *testing.T, root *script.Node) (r result) {
	for _, b := range inBubble(t, root, runAttempts) {
		if law := b.brokenLaw(); law != "" {
			detail := fmt.Sprintf("the basket of line %d is %s (%v), and has bought %v", b.node.Line, b.status, b.err, b.bought)
			return result{Failure: &script.Failure{Law: law, Detail: detail}}
		}
	}
	return r
}

func (b basketResult) brokenLaw() string {
	items := itemsOf(b.node)
	switch b.status {
	case "completed":
	case "failed":
		if b.node.Has("stumbles") {
			if len(b.bought) >= len(items) || !errors.Is(b.err, holdfast.ErrUnprocessable) || !strings.Contains(b.err.Error(), "has lost a request") {
				return lawBasketLoss
			}
			return ""
		}
		if !errors.Is(b.err, errSoldOut) || !strings.Contains(b.err.Error(), "RetryAfter") {
			return lawBasketRefusal
		}
		items = items[:min(len(b.bought), len(items)-1)] // the refused one and those after it are missing
	default:
		return lawBasketEnds
	}

	if !slices.Equal(b.bought, items) {
		return lawBasketOnce
	}
	return ""
}

func itemsOf(n *script.Node) []string {
	if n.Has("equal") {
		return slices.Repeat([]string{"a"}, n.Int("items"))
	}
	return strings.Split("abcd", "")[:n.Int("items")]
}

type attemptSite struct {
	*site
	quotas  sync.Map // of the words after "is", by till
	dialled *holdfast.Client
}

func (s *attemptSite) open() {
	s.start(holdfast.NewApp("attempts", tillRing.Handle(s.ring), basketJob.Handle(s.fill, holdfast.Retry{Max: 2 * time.Second}),
		basketFlow.Handle(func(ctx *holdfast.WorkflowContext, o basketOrder) (holdfast.Void, error) {
			return basketJob.Call(ctx, o)
		})))
	s.port.Open(s.server.Handler())
}

func (s *attemptSite) ring(ctx *holdfast.UpdateContext[[]basketItem], item basketItem) (holdfast.Void, error) {
	ctx.State = append(ctx.State, item)
	switch quota, _ := s.quotas.Load(ctx.Key()); quota {
	case "later":
		return holdfast.None, holdfast.RetryAfter(errTooFast, time.Second)
	case "stored":
		return holdfast.None, errSoldOut
	}
	return holdfast.None, nil
}

func (s *attemptSite) fill(ctx context.Context, o basketOrder) (holdfast.Void, error) {
	n, done := s.lines[o.Line], 0
	if n.Has("resumes") {
		done, _ = holdfast.HeartbeatDetail[int](ctx)
	}

	for items := itemsOf(n); done < len(items); done++ {
		if err := s.buy(ctx, n, items[done], done); err != nil {
			return holdfast.None, err
		}
		if err := holdfast.Heartbeat(ctx, done+1); err != nil && !n.Has("swallows") {
			return holdfast.None, err
		}
		if n.Has("stumbles") && done+1 == n.Int("stumbles") {
			return holdfast.None, errors.New("the connection is reset")
		}
	}

	if time.Now().Before(o.UpAgain) {
		return holdfast.None, errors.New("the partner is down")
	}
	return holdfast.None, nil
}

func (s *attemptSite) buy(ctx context.Context, n *script.Node, item string, done int) error {
	call := func() error {
		c := holdfast.ClientFrom(ctx)
		if n.Has("dialled") {
			c = s.dialled.With(ctx)
		}
		_, err := tillRing.Call(c, n.Word("to"), basketItem{n.Line, item})
		return err
	}

	err := call()
	if errors.Is(err, errTooFast) && n.Has("swallows") {
		_ = call()
		return nil
	}
	for errors.Is(err, errTooFast) && n.Has("insists") {
		time.Sleep(100 * time.Millisecond)
		if err = holdfast.Heartbeat(ctx, done); err == nil {
			err = call()
		}
	}
	return err
}

func runAttempts(t *testing.T, root *script.Node) (results []basketResult) {
	s := &attemptSite{site: newSite(t, root)}
	s.retention = script.AttemptsRetention * time.Millisecond
	s.dialled = holdfast.Dial("localhost", client.WithHTTPClient(s.port.Client()))
	s.open()
	for _, n := range root.Body {
		s.act(n)
		s.pass(pace)
	}

	s.quotas.Clear()
	s.pass(5 * s.retention)
	for _, n := range root.Body {
		if n.Op == "basket" {
			results = append(results, s.resultOf(n))
		}
	}
	s.stop()
	return results
}

func (s *attemptSite) act(n *script.Node) {
	switch n.Op {
	case "quota":
		s.quotas.Store(n.Word("to"), n.Word("is"))
	case "basket":
		o := basketOrder{Line: n.Line}
		if n.Has("down") {
			o.UpAgain = time.Now().Add(n.Time("down"))
		}
		_, err := basketFlow.Submit(s.client, fmt.Sprint(n.Line), o)
		s.must(err)
	case "sleep":
		s.pass(n.Time("for"))
	case "crash":
		s.crashStore()
		fallthrough
	case "restart":
		s.stop()
		s.open()
	}
}

func (s *attemptSite) resultOf(n *script.Node) basketResult {
	status, err := basketFlow.Status(s.client, fmt.Sprint(n.Line))
	s.must(err)
	b := basketResult{node: n, status: status.Status}
	if b.status == "failed" {
		_, b.err = basketFlow.Result(s.client, fmt.Sprint(n.Line))
	}

	items, _, err := tills.Inspect(s.client, n.Word("to"))
	if !errors.Is(err, holdfast.ErrNotFound) {
		s.must(err)
	}
	for _, item := range items {
		if item.Line == n.Line {
			b.bought = append(b.bought, item.Name)
		}
	}
	return b
}
