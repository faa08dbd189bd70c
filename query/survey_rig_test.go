package query_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
)

type wallet struct {
	Balance int      `json:"balance"`
	Notes   []string `json:"notes"`
}

var (
	wallets = holdfast.NewEntity[wallet]("wallet", holdfast.Doc("The money of a customer."))
	pay     = holdfast.NewUpdate[int, int](wallets, "pay")
	balance = holdfast.NewRead[holdfast.Void, int](wallets, "balance")
	order   = holdfast.NewWorkflow[string, string]("order")
	hold    = holdfast.NewWorkflow[string, string]("hold")
	nudge   = holdfast.NewSignal[string](order, "nudge")
	label   = holdfast.NewActivity[string, string]("label")
)

// shop is a server with a run in each condition.
type shop struct {
	testing.TB
	*server.Server
	mended atomic.Bool
}

func (s *shop) app() *holdfast.App {
	return holdfast.NewApp("shop",
		pay.Handle(func(ctx *holdfast.UpdateContext[wallet], n int) (int, error) {
			if ctx.State.Balance += n; n == 7 {
				pay.Remind(ctx, "interest", holdfast.Every(2*time.Hour), 1)
			}
			return ctx.State.Balance, nil
		}),
		balance.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[wallet]) (int, error) { return ctx.State.Balance, nil })),
		label.Handle(func(_ context.Context, id string) (string, error) {
			if s.mended.Load() {
				return "ok", nil
			}
			return "", fmt.Errorf("printer %s is off", id)
		}, holdfast.Retry{First: time.Hour, Max: time.Hour}),
		order.Handle(s.order).Schedule("later", holdfast.Every(1000*time.Hour), ""),
		hold.Handle(func(ctx *holdfast.WorkflowContext, _ string) (string, error) {
			return holdfast.NewPromise[string](ctx).Await(ctx)
		}).
			Locks(func(key string) []holdfast.Ref { return []holdfast.Ref{wallets.Ref(key)} }))
}

func (s *shop) order(ctx *holdfast.WorkflowContext, do string) (string, error) {
	switch {
	case do == "fail" && !s.mended.Load():
		return "", errors.New("card of " + ctx.ID() + " was Declined")
	case do == "panic" && !s.mended.Load():
		panic("boom")
	case do == "label":
		return label.Call(ctx, ctx.ID())
	case do == "sleep":
		return "", ctx.Sleep(time.Hour)
	case do == "signal":
		return nudge.Receive(ctx).Await(ctx)
	case do == "child":
		return order.Call(ctx, "sleep-1", "sleep")
	case do == "late": // signals to an ended run become dead letters
		nudge.Send(ctx, "done-1", "first")
		nudge.Send(ctx, "done-2", "second")
	}
	return "ok", nil
}

func inMemory(t testing.TB, partitions int) server.Config {
	h, err := memory.New(memory.Config{Identity: host.Identity{Partitions: partitions}}).Open()
	if err != nil {
		t.Fatal(err)
	}
	return server.Config{Host: h}
}

func start(t testing.TB, c server.Config, more ...holdfast.Part) *shop {
	s := &shop{TB: t}
	c.App, c.Listen, c.Logger = holdfast.NewApp(s.app().Name(), s.app(), holdfast.Parts(more)), livetest.FreeAddress(t), slog.New(slog.DiscardHandler)
	query.SQL()(&c)
	var err error
	if s.Server, err = server.New(c); err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, s.Server)
	return s
}

const filled = "hold awaiting 1, order awaiting 1, order completed 3, order failed 3, order parked 1, order paused 1, order retrying 2, order running 1, order sleeping 1"

func (s *shop) fill() *shop {
	for key, amount := range map[string]string{"ash": "5", "aspen": "7", "oak": "30"} {
		ask[any](s, "POST /v1/entities/wallet/"+key+"/pay", amount)
	}
	ask[any](s, "POST /v1/entities/wallet/ash/pay/send?delay=3h", "1")
	s.begin("done-1", "done-2")
	s.awaitCounts("order completed 2")
	s.begin("late-1", "fail-1", "fail-2", "fail-3", "panic-1", "label-1", "label-2", "child-1", "signal-1", "signal-2")
	ask[any](s, "POST /v1/workflows/hold/h", `"oak"`)
	ask[any](s, "POST /v1/workflows/order/signal-2/pause", "")
	s.awaitCounts(filled)
	s.await("2", func() any { return get[answer.DeadLetterPage](s, "/v1/dead-letters?order=newest").Total })
	return s
}

// begin starts orders. The first word of an id is the input.
func (s *shop) begin(ids ...string) {
	for _, id := range ids {
		do, _, _ := strings.Cut(id, "-")
		ask[any](s, "POST /v1/workflows/order/"+id, `"`+do+`"`)
	}
}

func (s *shop) awaitCounts(want string) {
	s.Helper()
	s.await(want, func() any {
		return list(get[answer.Overview](s, "/v1/overview").Workflows, func(c answer.RunCount) []any { return []any{c.Name, c.Condition, c.Count} })
	})
}

func (s *shop) await(want string, read func() any) {
	s.Helper()
	for end, tick := time.Now().Add(time.Minute), time.Tick(2*time.Millisecond); fmt.Sprint(read()) != want; <-tick {
		if time.Now().After(end) {
			s.Fatalf("got %v, want %s", read(), want)
		}
	}
}

func (s *shop) want(got any, want string) {
	s.Helper()
	if fmt.Sprint(got) != want {
		s.Errorf("got  %v\nwant %s", got, want)
	}
}

// list returns some values of each element as text.
func list[T any](all []T, values func(T) []any) string {
	var texts []string
	for _, one := range all {
		texts = append(texts, strings.Join(strings.Fields(fmt.Sprintln(values(one)...)), " "))
	}
	return strings.Join(texts, ", ")
}

var requests atomic.Int64

// send sends a request. It repeats it while a leader is elected or a log group moves.
func (s *shop) send(line, body string) (status int, text []byte) {
	s.Helper()
	method, path, _ := strings.Cut(line, " ")
	key := fmt.Sprint(requests.Add(1))
	s.await("true", func() any {
		request, _ := http.NewRequest(method, "http://"+s.Addr()+path, strings.NewReader(body))
		request.Header.Set("Idempotency-Key", key)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			s.Fatal(err)
		}
		defer response.Body.Close()
		status = response.StatusCode
		text, _ = io.ReadAll(response.Body)
		return status != http.StatusServiceUnavailable
	})
	return status, text
}

func ask[A any](s *shop, line, body string) (a A) {
	s.Helper()
	if status, text := s.send(line, body); status > 299 || len(text) > 0 && json.Unmarshal(text, &a) != nil {
		s.Fatalf("%s %s: got %d %s", line, body, status, text)
	}
	return a
}

func get[A any](s *shop, path string) A {
	s.Helper()
	return ask[A](s, "GET "+path, "")
}
