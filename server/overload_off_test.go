package server_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: NoOverloadControl turns off each defence. Method: the same load meets a server with it and one without it, in
// virtual time.

var (
	kioskTill    = holdfast.NewEntity[int]("till")
	kioskSell    = holdfast.NewUpdate[int, int](kioskTill, "sell")
	kioskRestock = holdfast.NewWorkflow[int, []int]("restock")
	kioskOrder   = holdfast.NewActivity[int, int]("order")
)

func kioskApp() *holdfast.App {
	return holdfast.NewApp("kiosk",
		kioskSell.Handle(func(ctx *holdfast.UpdateContext[int], items int) (int, error) {
			time.Sleep(8 * time.Millisecond) // a slower handler would get further executors
			ctx.State += items
			return ctx.State, nil
		}),
		kioskOrder.Handle(func(_ context.Context, item int) (int, error) {
			time.Sleep(time.Second)
			return item, nil
		}),
		kioskRestock.Handle(func(ctx *holdfast.WorkflowContext, items int) ([]int, error) {
			var orders []*holdfast.Future[int]
			for item := range items {
				orders = append(orders, kioskOrder.Start(ctx, item))
			}
			return holdfast.All(ctx, orders...)
		}))
}

type kiosk struct {
	server     *server.Server
	hasControl bool
	log        livetest.Buffer
}

func withAndWithoutControl(t *testing.T, test func(*testing.T, *kiosk)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that the load is too much on any machine
	for _, off := range []bool{false, true} {
		t.Run(fmt.Sprint("NoOverloadControl=", off), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, openKiosk(t, off)) })
		})
	}
}

func openKiosk(t *testing.T, noControl bool) *kiosk {
	data, err := memory.New(memory.Config{Identity: host.Identity{Partitions: 3}}).Open()
	if err != nil {
		t.Fatal(err)
	}
	k := &kiosk{hasControl: !noControl}
	k.server, err = server.New(server.Config{
		App: kioskApp(), Host: data, Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff, Console: server.ConsoleOff,
		Logger: slog.New(slog.NewTextHandler(&k.log, nil)), NoOverloadControl: noControl,
	})
	if err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, k.server)
	return k
}

// rush calls in waves, five times as fast as the server can answer. It returns the number of calls that were held
// after the last wave, and the number of refusals.
func (k *kiosk) rush(t *testing.T, keys int) (held, refused int) {
	var refusals, late atomic.Int32
	var callers sync.WaitGroup
	for caller := range 1000 {
		if caller%200 == 0 {
			time.Sleep(300 * time.Millisecond)
		}
		callers.Go(func() {
			deadline := holdfast.Deadline(time.Now().Add(500 * time.Millisecond))
			switch _, err := kioskSell.Call(k.server.Client().With(t.Context()), strconv.Itoa(caller%keys), 1, deadline); {
			case errors.Is(err, &holdfast.Error{Code: "overloaded"}):
				refusals.Add(1)
			case errors.Is(err, holdfast.ErrDeadline):
				late.Add(1)
			case err != nil:
				t.Errorf("caller %d: %v", caller, err)
			}
		})
	}
	synctest.Wait()
	held = k.metric(t, "holdfast_overload_held_calls")
	callers.Wait()
	if late.Load() == 0 {
		t.Error("no call has missed its deadline: the load is too light")
	}
	return held, int(refusals.Load())
}

// metric returns the value of a metric for the tills, or 0 if it has none.
func (k *kiosk) metric(t *testing.T, name string) (value int) {
	w := httptest.NewRecorder()
	livetest.Direct(k.server.Handler()).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/metrics", nil))
	_, text, found := strings.Cut(w.Body.String(), name+`{kind="till"}`)
	if _, err := fmt.Sscan(text, &value); w.Code != http.StatusOK || found && err != nil {
		t.Errorf("read %s: got status %d and error %v", name, w.Code, err)
	}
	return value
}

func TestFirstFanOutLosesHalfASecondOnlyWithOverloadControl(t *testing.T) {
	withAndWithoutControl(t, func(t *testing.T, k *kiosk) {
		want := time.Second
		if k.hasControl {
			want += 500 * time.Millisecond
		}
		began := time.Now()
		_, err := kioskRestock.Call(k.server.Client().With(t.Context()), "monday", 200)
		if took := time.Since(began); err != nil || took.Truncate(100*time.Millisecond) != want {
			t.Errorf("got the error %v after %v, want none after %v", err, took, want)
		}
	})
}

func TestRushIsHeldAndShedOnlyWithOverloadControl(t *testing.T) {
	withAndWithoutControl(t, func(t *testing.T, k *kiosk) {
		held, refused := k.rush(t, 1000)
		warnings := regexp.MustCompile(`WARN msg="overloaded.*`).FindAllString(k.log.String(), -1)
		for name, count := range map[string]int{
			"held calls": held, "shed calls": k.metric(t, "holdfast_overload_shed_calls_total"), "refusals": refused, "warnings": len(warnings),
		} {
			if (count > 0) != k.hasControl {
				t.Errorf("got %d %s, want some with control and none without", count, name)
			}
		}
		for _, warning := range warnings {
			if !strings.Contains(warning, "--no-overload-control") || !strings.Contains(warning, "Config.NoOverloadControl") {
				t.Errorf("got %s, want the names of the flag and the field", warning)
			}
		}
	})
}

func TestHotKeyShedsOnlyWithOverloadControl(t *testing.T) {
	withAndWithoutControl(t, func(t *testing.T, k *kiosk) {
		if held, refused := k.rush(t, 1); held > 0 || (refused > 0) != k.hasControl {
			t.Errorf("got %d held calls and %d refusals, want no held call, and refusals only with control", held, refused)
		}
	})
}

func TestFlagTurnsOffOverloadControlOfServersAndWorkers(t *testing.T) {
	for arguments, want := range map[string]bool{"": false, "--no-overload-control": true, "--no-overload-control=false": false} {
		var serve server.CommandLine
		var work server.WorkConfig
		for _, register := range []func(*flag.FlagSet){serve.Register, work.Register} {
			set := flag.NewFlagSet("kiosk", flag.ContinueOnError)
			register(set)
			if err := set.Parse(strings.Fields(arguments)); err != nil {
				t.Fatal(err)
			}
		}
		if serve.Config.NoOverloadControl != want || work.NoOverloadControl != want {
			t.Errorf("%q: got %t for serve and %t for work, want %t", arguments, serve.Config.NoOverloadControl, work.NoOverloadControl, want)
		}
	}
}
