//go:build integration

package embedding

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: an activity that calls another application with a client of its own has its effect once, and no
// restart repeats its request unasked. Method: two servers, and a proxy between them that fails on demand.

var (
	wallets     = holdfast.NewEntity[int]("wallet")
	debit       = holdfast.NewUpdate[string, int](wallets, "debit")
	debits      = holdfast.NewRead[string, int](wallets, "debits")
	parcels     = holdfast.NewWorkflow[string, string]("parcel")
	redirect    = holdfast.NewSignal[string](parcels, "redirect")
	errNoFunds  = holdfast.NewError("no_funds", holdfast.Conflict)
	errNotTaken = holdfast.NewError("not_taken", holdfast.Conflict)
)

// otherApp is the called application. Its proxy loses the answers to as many requests as losses says.
type otherApp struct {
	*rig
	url, token string
	losses     atomic.Int32
}

func startOtherApp(t *testing.T) *otherApp {
	t.Helper()
	app := holdfast.NewApp("payments",
		debit.Handle(func(ctx *holdfast.UpdateContext[int], in string) (int, error) {
			switch in {
			case "too much":
				return 0, errNoFunds
			case "stranger":
				return 0, holdfast.ErrUnauthenticated
			}
			ctx.State++
			return ctx.State, nil
		}),
		debits.Handle(func(ctx *holdfast.ReadContext[int], _ string) (int, error) { return ctx.State, nil }),
		parcels.Handle(func(_ flow, in string) (string, error) { return in, nil }))
	file := filepath.Join(t.TempDir(), "tokens")
	o := &otherApp{token: must(access.AddToken(file, access.Entry{Name: "orders", Grant: access.Grant{Role: access.Operate}}))}
	o.rig = newRig(t).start(app, func(c *server.Config) { c.Access.Tokens = file })

	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if o.losses.Add(-1) < 0 {
			o.Handler().ServeHTTP(w, r)
			return
		}
		o.Handler().ServeHTTP(httptest.NewRecorder(), r)
		http.Error(w, "upstream closed the connection", http.StatusInternalServerError)
	}))
	t.Cleanup(proxy.Close)
	o.url = proxy.URL
	return o
}

func (o *otherApp) dial(token string, options ...client.HTTPOption) *holdfast.Client {
	return holdfast.NewClient(client.HTTP(o.url, append(options, client.WithToken(token))...))
}

func (o *otherApp) debited() int { return must(debits.Call(o.c, "w", "")) }

func attemptKey(ctx context.Context) holdfast.Option {
	return holdfast.IdempotencyKey(holdfast.AttemptFrom(ctx).ID)
}

func keyedDebit(c *holdfast.ClientContext) error {
	return errorOf(debit.Call(c, "w", "", attemptKey(c)))
}

// dialling is code that uses a client, and the way in which a workflow runs it.
type dialling struct {
	code    func(c *holdfast.ClientContext) error
	options []holdfast.ActivityOption
	asStep  bool
	part    holdfast.Part // may be nil
}

func (d dialling) start(t *testing.T, c *holdfast.Client) *rig {
	t.Helper()
	code := func(ctx context.Context) (string, error) { return "", d.code(c.With(ctx)) }
	parts := holdfast.Parts{callsWork, work.Handle(func(ctx context.Context, _ string) (string, error) { return code(ctx) }, d.options...)}
	if d.asStep {
		parts[0] = job.Handle(func(ctx flow, _ string) (string, error) { return holdfast.Step(ctx, "work "+ctx.ID(), code) })
	}
	if d.part != nil {
		parts = append(parts, d.part)
	}
	return newRig(t).start(appOf(parts))
}

func with(options ...holdfast.ActivityOption) []holdfast.ActivityOption { return options }

var twoAttempts = holdfast.Retry{Attempts: 2, First: time.Millisecond}

// replacing is an interceptor that returns an error of its own for each failure.
var replacing = holdfast.Intercept(func(ctx context.Context, _ holdfast.InvocationInfo, next func(context.Context) error) error {
	if next(ctx) != nil {
		return errNotTaken
	}
	return nil
})

func TestOwnClientAddsAKeyWhereARepeatWouldApplyAgain(t *testing.T) {
	type code = func(c *holdfast.ClientContext) error
	plain := func(c *holdfast.ClientContext) error { return errorOf(debit.Call(c, "w", "")) }
	start := func(id string, options ...holdfast.SendOption) code {
		return func(c *holdfast.ClientContext) error { return errorOf(parcels.Submit(c, id, "", options...)) }
	}

	other := startOtherApp(t)
	must(parcels.Call(other.c, "old", ""))
	for name, c := range map[string]struct {
		dialling
		keyed bool
	}{
		"a call":                {dialling{code: plain}, true},
		"a call in a step":      {dialling{code: plain, asStep: true}, true},
		"a local call":          {dialling{code: plain, options: with(holdfast.Local())}, true},
		"a call with a reason":  {dialling{code: func(c *holdfast.ClientContext) error { return plain(c.WithReason("due")) }}, true},
		"a submission":          {dialling{code: func(c *holdfast.ClientContext) error { return errorOf(debit.Submit(c, "w", "")) }}, true},
		"a signal":              {dialling{code: func(c *holdfast.ClientContext) error { return redirect.Submit(c, "later", "") }}, true},
		"a start without an id": {dialling{code: start("")}, true},
		"a start that renews":   {dialling{code: start("renewed", renew)}, true},
		"a start that replaces": {dialling{code: start("replaced", holdfast.OnConflict(holdfast.Replace))}, true},

		"a call at most once":     {dialling{code: plain, options: with(holdfast.AtMostOnce())}, false},
		"a read":                  {dialling{code: func(c *holdfast.ClientContext) error { return errorOf(debits.Call(c, "w", "")) }}, false},
		"a result":                {dialling{code: func(c *holdfast.ClientContext) error { return errorOf(parcels.Result(c, "old")) }}, false},
		"a cancellation":          {dialling{code: func(c *holdfast.ClientContext) error { _ = parcels.Cancel(c, "old"); return nil }}, false},
		"a start with an id":      {dialling{code: start("own")}, false},
		"a start after a failure": {dialling{code: start("retried", holdfast.OnConflict(holdfast.RenewIfFailed))}, false},
	} {
		t.Run(name, func(t *testing.T) {
			spy := &keySpy{Conn: other.dial(other.token).Conn()}
			r := c.start(t, holdfast.NewClient(spy))

			must(job.Call(r.c, "j", ""))

			equal(t, spy.keyed.Load(), c.keyed)
		})
	}
}

// keySpy is a connection that notes whether a request has had an idempotency key.
type keySpy struct {
	client.Conn
	keyed atomic.Bool
}

func (s *keySpy) Invoke(ctx context.Context, r client.Request) (client.Reply, error) {
	s.keyed.CompareAndSwap(false, r.IdempotencyKey != "")
	return s.Conn.Invoke(ctx, r)
}

func TestErrorInTransitIsRetriedUnlessTheActivityMakesItFinal(t *testing.T) {
	wrapped := func(wrap func(error) error) dialling {
		return dialling{code: func(c *holdfast.ClientContext) error { return wrap(keyedDebit(c)) }}
	}
	other := startOtherApp(t)
	answered := func(input string) dialling {
		return dialling{code: func(c *holdfast.ClientContext) error {
			_ = keyedDebit(c)
			return errorOf(debit.Call(other.dial(other.token).With(c), "w", input, attemptKey(c)))
		}}
	}

	for name, c := range map[string]struct {
		dialling
		want     error
		attempts int32
	}{
		"returned": {dialling{code: keyedDebit}, holdfast.ErrUnauthenticated, 2},
		"wrapped":  {wrapped(func(err error) error { return fmt.Errorf("charge: %w", err) }), holdfast.ErrUnauthenticated, 2},
		"local":    {dialling{code: keyedDebit, options: with(twoAttempts, holdfast.Local())}, holdfast.ErrUnauthenticated, 2},
		"another context": {dialling{code: func(*holdfast.ClientContext) error {
			return errorOf(debit.Call(other.dial("removed").With(t.Context()), "w", ""))
		}}, holdfast.ErrUnauthenticated, 2},

		"declared":          {wrapped(func(err error) error { return errNotTaken.Withf("%w", err) }), errNotTaken, 1},
		"by an interceptor": {dialling{code: keyedDebit, part: replacing}, errNotTaken, 1},
		"at most once":      {dialling{code: keyedDebit, options: with(holdfast.AtMostOnce())}, holdfast.ErrUnauthenticated, 1},
		"named in Never": {dialling{code: keyedDebit, options: with(holdfast.Retry{Never: []*holdfast.Error{holdfast.ErrUnauthenticated}})},
			holdfast.ErrUnauthenticated, 1},

		"handled":                 {wrapped(func(error) error { return nil }), nil, 1},
		"then an answer":          {answered("too much"), errNoFunds, 1},
		"then a handler's denial": {answered("stranger"), holdfast.ErrUnauthenticated, 1},
	} {
		t.Run(name, func(t *testing.T) {
			var attempts atomic.Int32
			counted := c.dialling
			counted.code = func(ctx *holdfast.ClientContext) error {
				attempts.Add(1)
				return c.code(ctx)
			}
			if counted.options == nil {
				counted.options = with(twoAttempts)
			}
			r := counted.start(t, other.dial("removed"))

			is(t, errorOf(job.Call(r.c, "j", "")), c.want)

			equal(t, attempts.Load(), c.attempts)
		})
	}
}

func TestRestartDoesNotRepeatARequestWithoutAnAnswer(t *testing.T) {
	type code = func(c *holdfast.ClientContext, other *otherApp) error
	returned := func(c *holdfast.ClientContext, _ *otherApp) error { return keyedDebit(c) }

	for name, c := range map[string]struct {
		dialling
		run     code
		losses  int32
		refused bool
	}{
		"returned":          {dialling{}, returned, 1, true},
		"in a step":         {dialling{asStep: true}, returned, 1, true},
		"local":             {dialling{options: with(holdfast.Local())}, returned, 1, true},
		"by an interceptor": {dialling{part: replacing}, returned, 1, true},
		"replaced":          {dialling{}, func(c *holdfast.ClientContext, _ *otherApp) error { _ = keyedDebit(c); return errNotTaken }, 1, true},
		"another context": {dialling{}, func(_ *holdfast.ClientContext, o *otherApp) error {
			return errorOf(debit.Call(o.dial(o.token).With(t.Context()), "w", ""))
		}, 1, true},
		"in an earlier attempt": {dialling{}, func(c *holdfast.ClientContext, _ *otherApp) error {
			if holdfast.AttemptFrom(c).Number == 1 {
				return errors.New(keyedDebit(c).Error())
			}
			return errNotTaken
		}, 1, true},
		"the wait for an accepted one is refused": {dialling{}, func(c *holdfast.ClientContext, o *otherApp) error {
			return errorOf(must(debit.Submit(c, "w", "", attemptKey(c))).Await(o.dial("removed").With(c)))
		}, 0, true},

		"a read": {dialling{}, func(c *holdfast.ClientContext, _ *otherApp) error { return errorOf(debits.Call(c, "w", "")) }, 1, false},
		"a refused login": {dialling{}, func(c *holdfast.ClientContext, o *otherApp) error {
			return keyedDebit(o.dial("removed").With(c))
		}, 0, false},
		"a repeat gets the answer": {dialling{}, func(c *holdfast.ClientContext, _ *otherApp) error {
			_, _ = debit.Call(c, "w", "too much", attemptKey(c))
			return errorOf(debit.Call(c, "w", "too much", attemptKey(c)))
		}, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			other := startOtherApp(t)
			other.losses.Store(c.losses)
			c.code = func(dialled *holdfast.ClientContext) error { return c.run(dialled, other) }
			if name != "in an earlier attempt" {
				c.options = append(c.options, oneAttempt)
			}
			r := c.start(t, other.dial(other.token))
			equal(t, errorOf(job.Call(r.c, "j", "")) != nil, true)

			answer := r.send("POST /v1/workflows/job/j/restart?from=failed", "")

			if !c.refused {
				matches(t, answer, "^20")
				return
			}
			matches(t, answer, "^409 .*may have taken effect")
			livetest.Eventually(t, "the debit is handled", func() bool { return other.debited() > 0 }) // one is only submitted
			equal(t, other.debited(), 1)
		})
	}
}

func TestLostAnswerIsAnUnknownOutcomeAtMostOnce(t *testing.T) {
	other := startOtherApp(t)
	r := dialling{code: keyedDebit, options: with(holdfast.AtMostOnce())}.start(t, other.dial(other.token))
	other.losses.Store(1)

	_, err := job.Call(r.c, "j", "")

	is(t, err, holdfast.ErrFailed)
	is(t, err, holdfast.ErrOutcomeUnknown)
}

func TestErrorPagesOfAProxyFailNoRunAndDebitOnce(t *testing.T) {
	other := startOtherApp(t)
	r := dialling{code: func(c *holdfast.ClientContext) error { return errorOf(debit.Call(c, "w", "")) }}.start(t, other.dial(other.token))
	other.losses.Store(2)

	must(job.Call(r.c, "j", ""))

	equal(t, other.debited(), 1)
}

func TestOnlyTheErrorOfAChangeLeavesItInDoubt(t *testing.T) {
	type code = func(c *holdfast.ClientContext, other *holdfast.Client) error
	read := func(c *holdfast.ClientContext) error { return errorOf(debits.Call(c, "w", "")) }
	invoke := func(r client.Request) code {
		r.Kind, r.Key, r.Body = "wallet", "w", []byte(`""`)
		return func(c *holdfast.ClientContext, other *holdfast.Client) error {
			return errorOf(other.Conn().Invoke(c, r))
		}
	}

	other := startOtherApp(t)
	for name, c := range map[string]struct {
		run     code
		losses  int32
		inDoubt bool
	}{
		"a later read succeeds": {func(c *holdfast.ClientContext, _ *holdfast.Client) error { return errors.Join(read(c), read(c)) }, 1, false},
		"two reads":             {func(c *holdfast.ClientContext, _ *holdfast.Client) error { return errors.Join(read(c), read(c)) }, 2, false},
		"another context":       {func(_ *holdfast.ClientContext, o *holdfast.Client) error { return read(o.With(t.Context())) }, 1, false},
		"a peek by name":        {invoke(client.Request{Operation: client.Peek, Handler: "debits"}), 1, false},
		"an unwrapped read": {func(c *holdfast.ClientContext, _ *holdfast.Client) error {
			failure, _ := errors.AsType[*client.Error](read(c))
			return failure
		}, 1, false},

		"a call by name": {invoke(client.Request{Handler: "debit"}), 1, true},
		"a read and a change": {func(c *holdfast.ClientContext, o *holdfast.Client) error {
			return errors.Join(read(c), errorOf(debit.Call(o.With(t.Context()), "w", "")), read(c))
		}, 3, true},
	} {
		t.Run(name, func(t *testing.T) {
			dialled := other.dial(other.token)
			d := dialling{code: func(ctx *holdfast.ClientContext) error {
				other.losses.Store(c.losses)
				return errNotTaken.Withf("check: %w", c.run(ctx, dialled))
			}}
			plain := d.start(t, dialled)
			d.options = with(holdfast.AtMostOnce())
			once := d.start(t, dialled)

			_, err := job.Call(once.c, "j", "")
			is(t, errorOf(job.Call(plain.c, "j", "")), errNotTaken)
			answer := plain.send("POST /v1/workflows/job/j/restart?from=failed", "")

			equal(t, errors.Is(err, holdfast.ErrOutcomeUnknown), c.inDoubt)
			matches(t, answer, map[bool]string{false: "^20", true: "^409 .*may have taken effect"}[c.inDoubt])

			// The restarted run must not take the losses of the next case.
			is(t, errorOf(job.Result(plain.c, "j")), errNotTaken)
		})
	}
}
