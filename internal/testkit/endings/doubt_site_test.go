//go:build integration

package endings

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// This file has a shop and the application that it calls through Remote.

// keyLife is the retention of payments.
const keyLife = 10 * time.Minute

var (
	payers    = holdfast.NewEntity[int]("payer")
	debit     = holdfast.NewUpdate[int, void](payers, "debit")
	debitText = holdfast.NewUpdate[string, void](holdfast.NewEntity[int]("payer"), "debit")
	dispatch  = holdfast.NewWorkflow[int, void]("dispatch")
	appraise  = holdfast.NewActivity[int, void]("appraise")
)

// trade is the site of the shop, with that of payments. Only the latter has effects: "debit 1" or "dispatch 1".
type trade struct {
	*site
	payments *site
	port     livetest.Port
	fault    atomic.Pointer[http.HandlerFunc] // takes the place of payments; may be nil

	slowLine atomic.Int64 // its appraisal takes three minutes, and that of any other line one
	function function
}

func inTrade(t *testing.T, function function, test func(x *trade)) {
	t.Helper()
	inSite(t, func(s *site) {
		x := &trade{site: s, function: function}
		x.payments = &site{T: s.T, store: memory.New(memory.Config{Identity: host.Identity{Partitions: 1}})}
		x.payments.app = holdfast.NewApp("payments", x.debits(), dispatch.Handle(func(ctx flow, line int) (void, error) {
			return note.Call(ctx, fmt.Sprint("dispatch ", line))
		}).Retain(keyLife), x.notes()) // A kept run would answer its start.
		x.openPayments()

		defer func() {
			synctest.Wait()
			x.must(x.stop())
			x.must(x.payments.stop())
			time.Sleep(time.Hour) // for attempts that were left behind
		}()
		test(x)
	})
}

func (x *trade) debits() holdfast.Part {
	return debit.Handle(func(ctx *holdfast.UpdateContext[int], line int) (void, error) {
		if line < 0 {
			return void{}, holdfast.ErrUnprocessable
		}
		if ctx.Key() != "stranger" {
			note.Send(ctx, fmt.Sprint("debit ", line))
		}
		return void{}, nil
	})
}

func (x *trade) notes() holdfast.Part {
	return note.Handle(func(_ context.Context, effect string) (void, error) {
		x.effect(effect)
		return void{}, nil
	})
}

// run starts a server of a site.
func (x *trade) run(s *site, config server.Config) {
	if config.DataDir == "" {
		opened, err := s.store.Open()
		x.must(err)
		config.Host = opened
	}
	config.App = s.app
	config.Listen, config.MemoryBytesMax = server.ListenOff, server.MemoryOff
	config.ShutdownTimeout = time.Second
	config.Logger = s.logger()

	var err error
	s.server, err = server.New(config)
	x.must(err)
	s.stop = livetest.Serve(x.T, s.server)
	s.c = s.server.Client().With(context.Background())
	time.Sleep(time.Second)
}

func (x *trade) openPayments() {
	x.run(x.payments, server.Config{Retention: keyLife})
	handler := x.payments.server.Handler()
	x.port.Open(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fault := x.fault.Load(); fault != nil {
			(*fault)(w, r)
			return
		}
		handler.ServeHTTP(w, r)
	}))
}

func (x *trade) openShop() {
	payments := holdfast.Dial("localhost", client.WithHTTPClient(x.port.Client()))
	x.app = holdfast.NewApp("shop", holdfast.Remote("payments", payments, payers, dispatch), order.Handle(x.function),
		appraise.Handle(func(ctx context.Context, line int) (void, error) {
			takes := time.Minute
			if int64(line) == x.slowLine.Load() {
				takes = 3 * time.Minute
			}
			select {
			case <-time.After(takes):
			case <-ctx.Done():
			}
			return void{}, ctx.Err()
		}))

	config := server.Config{DataDir: x.dir}
	if x.dir != "" {
		config.Partitions = 1
	}
	x.run(x.site, config)
}

// kill cuts the power of a site.
func (x *trade) kill(s *site) {
	s.store.Crash()
	synctest.Wait()
	x.Log("the crashed server:", s.stop())
}

// loseAnswers lets a proxy answer each request with an error, after it has passed that on.
func (x *trade) loseAnswers() {
	handler := x.payments.server.Handler()
	x.fault.Store(new(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler.ServeHTTP(httptest.NewRecorder(), r)
		w.WriteHeader(http.StatusBadGateway)
	})))
}

// outlastKeys lets more than the retention pass, while payments serves another client.
func (x *trade) outlastKeys() {
	for n := range 4 {
		x.must(errorOf(debit.Call(x.payments.c, "stranger", 0, holdfast.IdempotencyKey(fmt.Sprint(time.Now().Unix(), n)))))
		time.Sleep(keyLife / 2)
	}
}

// loseAndRestore backs the shop up while both lines of an order are appraised, loses it once line 0 has gone on, and
// restores it. Then a given line is the slower one. If the shop has a directory, that has the order already.
func (x *trade) loseAndRestore(slowLine int64) {
	x.slowLine.Store(1)
	if x.dir == "" {
		x.dir = x.TempDir()
		x.openShop()
		x.submit(order, "1", time.Second)
		x.must(x.stop())
	}
	backup := x.TempDir()
	x.must(os.CopyFS(backup, os.DirFS(x.dir)))

	x.openShop()
	time.Sleep(90 * time.Second)
	x.must(x.stop())

	x.dir = backup
	x.must(os.WriteFile(filepath.Join(backup, "RESTORED"), []byte(time.Now().UTC().Format(time.RFC3339Nano)), 0o600))
	x.slowLine.Store(slowLine)
	x.openShop()
	time.Sleep(4 * time.Minute)
}

func (x *trade) getInto(path string, v any) {
	x.Helper()
	x.must(json.Unmarshal([]byte(x.get(path)), v))
}

// endDoubt checks that the overview has one request in doubt with a cause, and ends it.
func (x *trade) endDoubt(cause string) {
	x.Helper()
	time.Sleep(time.Minute) // until the overview has counted anew
	var overview answer.Overview
	x.getInto("/v1/overview", &overview)
	if all := overview.Troubles; len(all) == 0 || all[0].Type != answer.TroubleInDoubt || all[0].Count != 1 || !strings.Contains(all[0].Error.Message, cause) {
		x.Fatalf("got the troubles %+v, want one request in doubt with %q", all, cause)
	}
	for _, page := range []string{"/ui/", "/ui/stuck"} {
		if shown := x.get(page); !strings.Contains(shown, "It waits until you end it") {
			x.Errorf("%s does not show the request in doubt:\n%s", page, shown)
		}
	}
	if shown := x.get("/ui/workflows/order/1"); strings.Contains(shown, "is asked again") {
		x.Errorf("the page of the order promises another attempt:\n%s", shown)
	}
	if shown := x.get("/ui/waiting?kind=remote.payments"); !strings.Contains(shown, "until you end it") {
		x.Errorf("the list of waiting work promises another attempt:\n%s", shown)
	}

	var page answer.WaitingPage
	x.getInto("/v1/waiting?kind=remote.payments", &page)
	if len(page.Waiting) != 1 || page.Waiting[0].Remote == nil {
		x.Fatalf("got the items %+v, want one request to payments", page.Waiting)
	}
	item := page.Waiting[0]
	x.post("/v1/waiting/" + item.Kind + "/" + url.PathEscape(item.Key) + "/" + item.ID + "/end")
	time.Sleep(time.Second)
}

// redeliver redelivers the dead letters of the shop, which must have a number of them.
func (x *trade) redeliver(count int) {
	x.Helper()
	var list struct {
		Letters []answer.DeadLetter `json:"dead_letters"`
	}
	x.getInto("/v1/dead-letters", &list)
	if len(list.Letters) != count {
		x.Fatalf("got the dead letters %+v, want %d", list.Letters, count)
	}
	for _, letter := range list.Letters {
		x.post("/v1/dead-letters/" + letter.ID + "/redeliver")
	}
}
