//go:build integration

package trips

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/bench/internal/order"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// textBytes is the size of a document. It does not compress, so the size of the files is known.
const textBytes = 2400

var (
	documents = holdfast.NewEntity[string]("document")
	put       = holdfast.NewUpdate[string, holdfast.Void](documents, "put")
	get       = holdfast.NewRead[holdfast.Void, string](documents, "get")
	counters  = holdfast.NewEntity[int]("counter")
	add       = holdfast.NewUpdate[int, int](counters, "add")
	advance   = holdfast.NewActivity[order.Order, order.Order]("advance")
	fulfil    = holdfast.NewWorkflow[order.Order, order.Order]("fulfil")
)

func newApp() *holdfast.App {
	return holdfast.NewApp("trips",
		put.Handle(func(ctx *holdfast.UpdateContext[string], text string) (holdfast.Void, error) {
			ctx.State = text
			return holdfast.None, nil
		}),
		get.Handle(func(ctx *holdfast.ReadContext[string], _ holdfast.Void) (string, error) { return ctx.State, nil }),
		add.Handle(func(ctx *holdfast.UpdateContext[int], amount int) (int, error) {
			ctx.State += amount
			return ctx.State, nil
		}),
		advance.Handle(func(_ context.Context, o order.Order) (order.Order, error) { return o.Advance(), nil }),
		fulfil.Handle(func(ctx *holdfast.WorkflowContext, o order.Order) (_ order.Order, err error) {
			for stage := 0; stage < order.Stages && err == nil; stage++ {
				o, err = advance.Call(ctx, o)
			}
			return o, err
		}),
	)
}

func keyOf(n int) string { return fmt.Sprint("k", n) }

func textOf(n int) string {
	var seed [32]byte
	copy(seed[:], keyOf(n))
	noise := make([]byte, textBytes/4*3)
	_, _ = rand.NewChaCha8(seed).Read(noise) // it never fails
	return base64.StdEncoding.EncodeToString(noise)
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// together does the operations below a number with some callers.
func together(tb testing.TB, count, callers int, do func(n int) error) {
	tb.Helper()
	var next atomic.Int64
	var all sync.WaitGroup
	errs := make([]error, callers)
	for caller := range errs {
		all.Go(func() {
			for n := int(next.Add(1)) - 1; n < count && errs[caller] == nil; n = int(next.Add(1)) - 1 {
				errs[caller] = do(n)
			}
		})
	}
	all.Wait()

	for _, err := range errs {
		must(tb, err)
	}
}

// node is a server in this process.
type node struct {
	tb      testing.TB
	client  *holdfast.ClientContext
	handler http.Handler
	stop    func() error
	proxy   *faulttest.Proxy // nil: it connects directly
}

func startNode(tb testing.TB, config server.Config) *node {
	tb.Helper()
	config.App = newApp()
	config.Listen = server.ListenOff
	config.Logger = slog.New(slog.DiscardHandler)
	config.WithoutBalance = true
	config.NoOverloadControl = true // on a busy machine, it would spread the requests that arrive together
	s, err := server.New(config)
	must(tb, err)

	running := livetest.Start(s)
	n := &node{tb: tb, client: s.Client().With(tb.Context()), handler: livetest.Direct(s.Handler()), stop: sync.OnceValue(running.Stop)}
	tb.Cleanup(func() { _ = n.stop() }) // a node that was cut off fails
	must(tb, running.AwaitReady())
	return n
}

// startNode starts a node whose round trips are counted and delayed.
func (m *meter) startNode(tb testing.TB, config server.Config, delay time.Duration) *node {
	tb.Helper()
	address, err := url.Parse(config.Cluster)
	must(tb, err)
	proxy := faulttest.New(tb, faulttest.Config{Target: address.Host, Tap: m.newTap})
	proxy.SetDelay(delay)

	query := address.Query()
	query.Set("sslmode", "disable")
	address.Host, address.RawQuery = proxy.Address(), query.Encode()
	config.Cluster = address.String()

	n := startNode(tb, config)
	n.proxy = proxy
	return n
}

// kill ends the node without another word to the database.
func (n *node) kill() {
	n.proxy.Close()
	_ = n.stop() // it cannot leave the cluster
}

// fetch decodes the answer to a GET.
func (n *node) fetch(path string, into any) {
	n.tb.Helper()
	response := httptest.NewRecorder()
	n.handler.ServeHTTP(response, httptest.NewRequestWithContext(n.tb.Context(), http.MethodGet, "http://localhost"+path, nil))
	if response.Code != http.StatusOK {
		n.tb.Fatalf("%s: got %d %s", path, response.Code, response.Body)
	}
	must(n.tb, json.Unmarshal(response.Body.Bytes(), into))
}

// awaitServing waits until a number of nodes serve all log groups, and none has to move.
func (n *node) awaitServing(nodes int) {
	n.tb.Helper()
	livetest.Eventually(n.tb, "all log groups are served", func() bool {
		time.Sleep(20 * time.Millisecond) // the process has to be idle at times
		var status answer.Cluster
		n.fetch("/v1/cluster", &status)
		waits := slices.ContainsFunc(status.Groups, func(g answer.ClusterGroup) bool { return g.State != answer.StateServing })
		return len(status.Nodes) == nodes && len(status.Moves) == 0 && !waits
	})
}

func (n *node) put(key, text int) error {
	_, err := put.Call(n.client, keyOf(key), textOf(text))
	return err
}

func (n *node) check(key, text int) error {
	got, err := get.Call(n.client, keyOf(key), holdfast.None)
	if err == nil && got != textOf(text) {
		return fmt.Errorf("document %d: got %.20q, want %.20q", key, got, textOf(text))
	}
	return err
}

// runOrder is an operation of the workload order-workflow5.
func (n *node) runOrder(number int) error {
	placed := order.New(number, order.Lines)
	shipped, err := fulfil.Call(n.client, "", placed)
	if err != nil {
		return err
	}
	return shipped.CheckShipped(&placed)
}
