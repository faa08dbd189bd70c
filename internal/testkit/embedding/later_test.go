//go:build integration

package embedding

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: an answer invites a retry only if that can help. Method: the code of each key refuses in its first run, in the way
// that the key names, and succeeds afterwards. So a second refusal shows that the first one was stored.

var (
	meters     = holdfast.NewEntity[int]("meter")
	spend      = holdfast.NewUpdate[string, int](meters, "spend")
	spendThere = holdfast.NewUpdate[string, int](meters, "pass")
	spendRun   = holdfast.NewUpdate[string, string](meters, "start")
	readMeter  = holdfast.NewRead[string, int](meters, "read")
	accounts   = holdfast.NewEntity[int]("account")
	useAccount = holdfast.NewUpdate[string, int](accounts, "use")
	spent      = holdfast.NewEvent("spent", func(key string) []holdfast.Ref { return []holdfast.Ref{meters.Ref(key)} })
	spender    = holdfast.NewWorkflow[string, string]("spender")

	errTooFast = holdfast.NewError("too_fast", holdfast.Exhausted)
)

const (
	storedWarning = "its idempotency key will get the same answer"
	finalRefusal  = `^(429|503) \[\] .*"final":true}$`
)

func later(err error) error { return holdfast.RetryAfter(err, 6500*time.Millisecond) }

var firstAnswers = map[string]error{
	"later":       later(errTooFast),
	"laterOwn":    fmt.Errorf("spend: %w", later(holdfast.ErrResourceExhausted)),
	"laterAway":   later(holdfast.ErrUnavailable),
	"laterSecret": later(errors.Join(errTooFast, errors.New("secret"))),
	"declared":    errTooFast,
	"own":         holdfast.ErrResourceExhausted,
	"away":        holdfast.ErrUnavailable,
	"kept":        holdfast.Keep(later(errTooFast)),
	"keptInside":  later(holdfast.Keep(errTooFast)),
	"cause":       errTooFast.Withf("%w", later(holdfast.ErrUnavailable)),
	"conflict":    later(holdfast.ErrConflict),
}

// quota has the keys that have been refused.
type quota struct{ refused sync.Map }

func (q *quota) take(key string) error {
	if strings.HasPrefix(key, "always") {
		return errTooFast
	}
	if _, again := q.refused.LoadOrStore(key, true); again {
		return nil
	}
	way, _, _ := strings.Cut(key, "-")
	return firstAnswers[way]
}

func (q *quota) app(parts ...holdfast.Part) *holdfast.App {
	type update = *holdfast.UpdateContext[int]
	return appOf(holdfast.Parts(parts),
		spend.Handle(func(ctx update, _ string) (int, error) {
			ctx.State++
			return ctx.State, q.take(ctx.Key())
		}),
		spendThere.Handle(func(ctx update, _ string) (int, error) { return spend.Tail(ctx, ctx.Key()+"-end", "") }),
		spendRun.Handle(func(ctx update, id string) (string, error) { return job.Tail(ctx, id, "") }),
		readMeter.Handle(func(ctx *holdfast.ReadContext[int], _ string) (int, error) { return 0, q.take(ctx.Key()) }),
		useAccount.Handle(func(update, string) (int, error) { return 1, nil }),
		accounts.Options(holdfast.EntityOptions[int]{OnCreate: func(ctx *holdfast.InitContext) (int, error) {
			key := ctx.Key()
			return holdfast.Step(ctx, "open", func(context.Context) (int, error) { return 0, q.take(key) })
		}}),
		holdfast.On(meters, spent, func(_ *holdfast.EventContext[int], key string) error { return q.take(key) }),
		child.Handle(func(flow, string) (string, error) { return "", errTooFast }),
		job.Handle(func(ctx flow, _ string) (string, error) {
			peek.Answer(ctx, func(string) (string, error) { return "", errTooFast })
			asked, err := ask.Receive(ctx).Await(ctx)
			if err == nil {
				asked.Reply(ctx, "", later(errTooFast))
			}
			return "", err
		}))
}

// post returns the status, the header Retry-After and the body of a response. The key may be empty.
func (r *rig) post(path, input, key string) string {
	request := httptest.NewRequestWithContext(r.c, http.MethodPost, "http://localhost/v1/"+path, strings.NewReader(`"`+input+`"`))
	if key != "" {
		request.Header.Set("Idempotency-Key", key)
	}
	w := httptest.NewRecorder()
	livetest.Direct(r.Handler()).ServeHTTP(w, request)
	return fmt.Sprintf("%d %v %s", w.Code, w.Header()["Retry-After"], strings.TrimSpace(w.Body.String()))
}

// checkAnswersOverHTTP sends each request twice. The name makes the keys of the entities unique.
func checkAnswersOverHTTP(t *testing.T, r *rig, name string) {
	const paused, usual, once, conflict = `^(429|503) \[7\] .*},"retry_after":7}$`, `^429 \[1\] .*}}$`, `^200 \[\] 1$`, `^409 \[\] .*}}$`
	must(job.Submit(r.c, "open-"+name, ""))
	must(spend.Submit(r.c, "later-submitted-"+name, "", holdfast.IdempotencyKey("k")))
	for _, c := range []struct{ path, key, first, second string }{
		{"entities/meter/later-%s/spend", "k", paused, once},
		{"entities/meter/laterOwn-%s/spend", "k", paused, once},
		{"entities/meter/laterAway-%s/spend", "k", paused, once},
		{"entities/meter/laterSecret-%s/spend", "k", paused, once},
		{"entities/meter/later-bare-%s/spend", "", paused, once},

		{"entities/meter/declared-%s/spend", "k", finalRefusal, finalRefusal},
		{"entities/meter/own-%s/spend", "k", finalRefusal, finalRefusal},
		{"entities/meter/away-%s/spend", "k", finalRefusal, finalRefusal},
		{"entities/meter/kept-%s/spend", "k", finalRefusal, finalRefusal},
		{"entities/meter/keptInside-%s/spend", "k", finalRefusal, finalRefusal},
		{"entities/meter/cause-%s/spend", "k", finalRefusal, finalRefusal},
		{"entities/meter/later-tail-%s/pass", "k", finalRefusal, finalRefusal},
		{"entities/meter/later-submitted-%s/spend", "k", finalRefusal, finalRefusal},
		{"entities/account/laterAway-new-%s/use", "k", finalRefusal, finalRefusal},
		{"entities/account/laterAway-new-%s/use", "another", once, once},
		{"workflows/job/open-%s/requests/ask", "k", finalRefusal, finalRefusal},

		{"entities/meter/conflict-%s/spend", "k", conflict, conflict},
		{"entities/meter/declared-bare-%s/spend", "", usual, once},
		{"entities/meter/declared-read-%s/read", "k", usual, "^200"},
		{"workflows/job/open-%s/queries/peek", "k", usual, usual},
	} {
		path := fmt.Sprintf(c.path, name)
		for _, want := range []string{c.first, c.second} {
			matches(t, path+"\n"+r.post(path, "", c.key), "(?m)"+want)
		}
	}
	for range 2 {
		matches(t, r.post("events/spent", "later-event-"+name, "k"), finalRefusal)
	}
}

// flagsOf returns the flags of a client's error.
func flagsOf(_ int, err error) string {
	failure, ok := errors.AsType[*client.Error](err)
	if !ok {
		return fmt.Sprint(err)
	}
	return fmt.Sprintf("final %t, retryable %t, unknown %t", failure.Final, failure.Retryable, failure.Unknown)
}

func checkAnswersOfClient(t *testing.T, c *holdfast.ClientContext, name string) {
	for identity, options := range map[string][]holdfast.CallOption{"-session-": nil, "-key-": {holdfast.IdempotencyKey("k")}} {
		const final = "final true, retryable false, unknown false"
		for _, way := range []string{"declared", "own", "away", "kept"} {
			equal(t, flagsOf(spend.Call(c, way+identity+name, "", options...)), final)
		}
		equal(t, flagsOf(useAccount.Call(c, "away-new"+identity+name, "", options...)), final)

		// The client repeats Holdfast's own codes, and returns a declared error.
		equal(t, flagsOf(spend.Call(c, "later"+identity+name, "", options...)), "final false, retryable false, unknown false")
		equal(t, delayOf(errorOf(spend.Call(c, "later-delay"+identity+name, "", options...))), 7*time.Second)
		equal(t, delayOf(errorOf(spend.Call(c, "kept-delay"+identity+name, "", options...))), 0)
		for _, way := range []string{"later", "laterOwn", "laterAway"} {
			equal(t, must(spend.Call(c, way+identity+name, "", options...)), 1)
		}
		is(t, errorOf(readMeter.Call(c, "own-read"+identity+name, "", options...)), nil)
	}
}

func checkAnswers(t *testing.T, r *rig, name string) {
	checkAnswersOverHTTP(t, r, name)
	checkAnswersOfClient(t, r.c, name+"-local")
	checkAnswersOfClient(t, holdfast.Dial("http://"+r.Addr()).With(t.Context()), name+"-frames")
	checkAnswersOfClient(t, holdfast.NewClient(client.HTTP("http://"+r.Addr())).With(t.Context()), name+"-http")
}

func TestAnswerInvitesARetryOnlyIfItCanHelp(t *testing.T) {
	r := newRig(t).start(new(quota).app(), onLoopback, func(c *server.Config) { c.VerboseErrors = new(false) })
	checkAnswers(t, r, "one")
}

func TestAnswerInAClusterInvitesARetryOnlyIfItCanHelp(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	var q quota
	inCluster := inNewCluster(t)
	nodes := []*rig{newRig(t).start(q.app(), inCluster, onLoopback), newRig(t).start(q.app(), inCluster, onLoopback)}
	livetest.Eventually(t, "the balance", func() bool { return strings.Count(nodes[1].log.String(), "log group opened") >= 2 })
	for n := range 4 {
		checkAnswers(t, nodes[n%2], fmt.Sprint(n))
	}
}

func TestFullBacklogIsFinalOnlyAfterATailCall(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		narrow := holdfast.NewQueue("narrow")
		r.start(new(quota).app(narrow.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1, Backlog: 1}}),
			job.InQueue(narrow, func(string) holdfast.Ticket { return holdfast.Ticket{} })))
		must(job.Submit(r.c, "running", ""))
		must(job.Submit(r.c, "waiting", ""))

		for id := range strings.SplitSeq("abcdefgh", "") { // Some of these runs share the partition of the entity.
			matches(t, r.post("entities/meter/m/start", id, id), finalRefusal)
		}
		for _, wait := range []string{"0", "1m"} {
			matches(t, r.post("workflows/job/third?wait="+wait, "", "k"), `^429 \[1\] .*}}$`)
		}

		is(t, errorOf(ask.Call(r.c, "running", "")), errTooFast)
		time.Sleep(time.Second)
		matches(t, r.post("workflows/job/third?wait=0", "", "k"), "^202")
	})
}

// ending is the way in which an activity with four attempts ends.
type ending int

const (
	succeeds      ending = iota
	failsAtOnce          // with a refusal that is stored under an automatic key
	retriesInVain        // with a warning, because the program has chosen the key or the id
)

// spendings are activities that are refused.
var spendings = map[string]struct {
	ending ending
	call   func(c *holdfast.ClientContext, id string) error
}{
	"later":    {succeeds, spendOnce},
	"declared": {failsAtOnce, spendOnce},
	"own":      {failsAtOnce, spendOnce},
	"away":     {failsAtOnce, func(c *holdfast.ClientContext, id string) error { return errorOf(useAccount.Call(c, id, "")) }},
	"run":      {failsAtOnce, func(c *holdfast.ClientContext, _ string) error { return errorOf(child.Call(c, "", "")) }},
	"request": {failsAtOnce, func(c *holdfast.ClientContext, id string) error {
		return errors.Join(errorOf(job.Submit(c, id, "")), errorOf(ask.Call(c, id, "")))
	}},
	"declared-submitted": {failsAtOnce, func(c *holdfast.ClientContext, id string) error {
		return errorOf(must(spend.Submit(c, id, "")).Await(c))
	}},
	"named-run": {retriesInVain, func(c *holdfast.ClientContext, id string) error { return errorOf(child.Call(c, id, "")) }},
	"own-key": {retriesInVain, func(c *holdfast.ClientContext, id string) error {
		return errorOf(spend.Call(c, id, "", holdfast.IdempotencyKey("k")))
	}},
	"declared-fallback": {succeeds, func(c *holdfast.ClientContext, id string) error { // A retry can mend the second error.
		if err := spendOnce(c, id); holdfast.AttemptFrom(c).Number == 1 {
			return errors.Join(err, errPartnerDown)
		}
		return nil
	}},
	"resumed": {succeeds, func(c *holdfast.ClientContext, _ string) error { // Each heartbeat gives the next attempt new keys.
		item, _ := holdfast.HeartbeatDetail[int](c)
		if item == 3 {
			return nil
		}
		return errors.Join(errorOf(spend.Call(c, "always", fmt.Sprint(item))), holdfast.Heartbeat(c, item+1))
	}},
	"own-new": {succeeds, func(c *holdfast.ClientContext, id string) error {
		return errorOf(spend.Call(c, id, "", holdfast.IdempotencyKey(fmt.Sprint(holdfast.AttemptFrom(c).Number))))
	}},
}

func spendOnce(c *holdfast.ClientContext, id string) error { return errorOf(spend.Call(c, id, "")) }

func (q *quota) spendingApp(options ...holdfast.ActivityOption) *holdfast.App {
	activities := map[string]holdfast.Activity[string, string]{}
	parts := []holdfast.Part{spender.Handle(func(ctx flow, name string) (string, error) {
		return activities[name].Call(ctx, ctx.ID(), holdfast.Retry{First: time.Millisecond, Attempts: 4})
	})}
	for name, s := range spendings {
		activities[name] = holdfast.NewActivity[string, string](name)
		parts = append(parts, activities[name].Handle(func(ctx context.Context, id string) (string, error) {
			if err := s.call(holdfast.ClientFrom(ctx), id); err != nil {
				return "", fmt.Errorf("attempt %d: %w", holdfast.AttemptFrom(ctx).Number, err)
			}
			return "", nil
		}, options...))
	}
	return q.app(parts...)
}

// checkEndings runs each activity twice.
func checkEndings(t *testing.T, nodes ...*rig) {
	for name, s := range spendings {
		for _, id := range []string{name + "-1", name + "-2"} {
			want := [...]string{succeeds: "<nil>", failsAtOnce: "attempt 1: .*holdfast.RetryAfter", retriesInVain: "attempt 4"}[s.ending]
			matches(t, fmt.Sprint(name, ": ", errorOf(spender.Call(nodes[0].c, id, name))), want)
		}

		most := 0
		for _, r := range nodes {
			most = max(most, len(regexp.MustCompile(storedWarning+".*RetryAfter.* activity="+name+" ").FindAllString(r.log.String(), -1)))
		}
		if inVain := s.ending == retriesInVain; most > 1 || (most == 1) != inVain {
			t.Errorf("%s: got %d warnings of a node, want one: %t", name, most, inVain)
		}
	}
}

func TestStoredRefusalEndsAnActivityUnlessItHasChosenTheKey(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) { checkEndings(t, r.start(new(quota).spendingApp())) })
}

func TestStoredRefusalEndsAnActivityOnAWorker(t *testing.T) {
	app := new(quota).spendingApp(holdfast.Pool("p"))
	r := newRig(t).start(app, onLoopback)
	defer r.startWorker(app)()
	checkEndings(t, r)
}

func TestStoredRefusalEndsAnActivityInACluster(t *testing.T) {
	var q quota
	checkEndings(t, twoNodes(t, func() *holdfast.App { return q.spendingApp() })...)
}
