package tracing

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/servicetest"
	"github.com/holdfast-io/holdfast/server"
)

const hookSecret = "a secret that is long enough for a webhook"

// cause is the number of a request. It is also its value, its key, its trace and its tracestate.
type cause int

func (n cause) key() string    { return strconv.Itoa(int(n)) }
func (n cause) trace() string  { return fmt.Sprintf("%032x", int(n)) }
func (n cause) parent() string { return "00-" + n.trace() + "-00000000000000ff-01" }
func (n cause) state() string  { return "vendor=" + n.key() }

// depot is a server with every kind of delivery, and the receivers outside it.
type depot struct {
	t      *testing.T
	server *server.Server
	broker brokertest.Memory
	url    string       // of the receiver of posts
	gate   sync.RWMutex // holds back the receiver and the broker, so that deliveries pile up
	broken atomic.Bool  // the receiver and the handler fragile fail
	got    sync.Map     // by key: the traceparent and the tracestate at a receiver
}

var (
	clerks   = holdfast.NewEntity[int]("clerk")
	errand   = holdfast.NewUpdate[string, int](clerks, "errand") // does the entry of errands with that name
	fragile  = holdfast.NewUpdate[int, int](clerks, "fragile")
	note     = holdfast.NewUpdate[int, int](clerks, "note")
	trips    = holdfast.NewWorkflow[string, int]("trip") // does the entry of legs with that name
	arrive   = holdfast.NewSignal[int](trips, "arrive")
	queued   = holdfast.NewWorkflow[int, int]("queued")
	load     = holdfast.NewActivity[int, int]("load")
	drive    = holdfast.NewActivity[int, int]("drive")
	audit    = holdfast.NewEvent("audit", func(n int) []holdfast.Ref { return []holdfast.Ref{tills.Ref(strconv.Itoa(n))} })
	inbox    = holdfast.NewFeed[int]("inbox")
	greeting = holdfast.NewObjectHandler[servicetest.Job, *int]("Keyed", "do")
)

func topicOf(name string) holdfast.Topic[int] { return holdfast.NewTopic[int](name) }

func runErrand(ctx *holdfast.UpdateContext[int], name string) (int, error) {
	key := ctx.Key()
	n, err := strconv.Atoi(key)
	switch name {
	case "send":
		pay.Send(ctx, key, n)
	case "delay":
		pay.Send(ctx, key, n, holdfast.After(20*time.Millisecond))
	case "remind":
		note.Remind(ctx, "soon", holdfast.After(time.Millisecond), n)
	case "raise":
		audit.Send(ctx, n)
	case "signal":
		arrive.Send(ctx, key, n)
	case "fail":
		fragile.Send(ctx, key, n)
	case "append":
		inbox.Append(ctx, "all", n)
	default:
		topicOf(name).Publish(ctx, key, n)
	}
	return 0, err
}

func runTrip(ctx *holdfast.WorkflowContext, leg string) (int, error) {
	n, err := strconv.Atoi(ctx.ID())
	if err != nil {
		return 0, err
	}
	switch leg {
	case "child":
		return nested.Call(ctx, ctx.ID(), 0)
	case "load":
		return load.Call(ctx, n)
	case "drive":
		return drive.Call(ctx, n)
	case "service":
		_, err = greeting.Call(ctx, ctx.ID(), servicetest.Job{})
	default:
		return arrive.Receive(ctx).Await(ctx)
	}
	return 0, err
}

func (d *depot) app() *holdfast.App {
	nothing := func(*holdfast.UpdateContext[int], int) (int, error) { return 0, nil }
	one := holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}
	runs, ramps := holdfast.NewQueue("runs"), holdfast.NewQueue("ramps")
	activity := func(ctx context.Context, n int) (int, error) {
		d.pass()
		d.got.Store(strconv.Itoa(n), [2]string{client.Traceparent(ctx), client.Tracestate(ctx)})
		return pay.Call(holdfast.ClientFrom(ctx), strconv.Itoa(n), n)
	}
	return holdfast.NewApp("depot", errand.Handle(runErrand), trips.Handle(runTrip), pay.Handle(nothing), note.Handle(nothing),
		fragile.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
			if d.broken.Load() {
				return 0, errors.New("broken")
			}
			pay.Send(ctx, ctx.Key(), n) // the failed turn has a span too, so only this send shows the redelivery
			return 0, nil
		}),
		holdfast.On(tills, audit, func(*holdfast.EventContext[int], int) error { return nil }),
		nested.Handle(func(*holdfast.WorkflowContext, int) (int, error) { return 0, nil }),
		runs.Options(one), queued.InQueue(runs, nil), queued.Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) { return load.Call(ctx, n) }),
		ramps.Options(one), load.InQueue(ramps, nil), load.Handle(activity), drive.Handle(activity, holdfast.Pool("drivers")),
		inbox.Options(holdfast.FeedOptions{}),
		holdfast.Webhook("shop", "github", "env:DEPOT_SECRET"))
}

// pass waits while the gate is closed.
func (d *depot) pass() {
	d.gate.RLock()
	defer d.gate.RUnlock()
}

// ServeHTTP receives posts, and serves a service.
func (d *depot) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	headers := [2]string{r.Header.Get("Traceparent"), r.Header.Get("Tracestate")}
	if r.URL.Path != "/posts" {
		d.got.Store(r.Header.Get("X-Restate-Service-Key"), headers)
		servicetest.Deployment{}.ServeHTTP(w, r)
		return
	}
	d.pass()
	if body, err := io.ReadAll(r.Body); err != nil || d.broken.Load() {
		w.WriteHeader(http.StatusBadRequest)
	} else {
		d.got.Store(string(body), headers)
	}
}

// request sends a request to the server, and returns the body of its answer.
func (d *depot) request(method, path, body string, header http.Header) (string, error) {
	r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	if header != nil {
		r.Header = header
	}
	if livetest.Direct(d.server.Handler()).ServeHTTP(w, r); w.Code >= 300 {
		return "", fmt.Errorf("%s %s: %d %s", method, path, w.Code, w.Body)
	}
	return w.Body.String(), nil
}

func (d *depot) configure(c *server.Config) {
	c.App, c.Listen, c.Services.Listen, c.AllowedURLs = d.app(), "127.0.0.1:0", server.ListenOff, []string{d.url}
	c.AllowedEndpoints = c.AllowedURLs
	c.Brokers = []string{"main=memory://127.0.0.1:1"}
	c.Drivers = map[string]broker.Driver{"memory": func(broker.Config) (broker.Conn, error) { return &d.broker, nil }}
}

// connect sets the subscriptions, sources, sinks, the endpoint and the deployment.
func (d *depot) connect() (err error) {
	for _, name := range []string{"in", "relayed", "out"} {
		_, failure := d.broker.CreateTopic(d.t.Context(), name, 1, 1)
		err = errors.Join(err, failure)
	}
	posts := `{"url":"` + d.url + `/posts"}`
	for _, r := range [][3]string{
		{http.MethodPut, "/v1/topics/sales/subscriptions/till", `{"kind":"till","handler":"pay"}`},
		{http.MethodPut, "/v1/topics/news/subscriptions/mail", posts},
		{http.MethodPut, "/v1/topics/risky/subscriptions/mail", posts},
		{http.MethodPut, "/v1/feeds/inbox/all/endpoints/default", strings.Replace(posts, "}", `,"secret":"none"}`, 1)},
		{http.MethodPut, "/v1/sinks/out", `{"from":"topic/orders","to":"main/out"}`},
		{http.MethodPut, "/v1/sources/in", `{"from":"main/in","to":"entity/till/pay"}`},
		{http.MethodPut, "/v1/sources/relayed", `{"from":"main/relayed","to":"topic/news"}`},
		{http.MethodPut, "/v1/sources/shop", `{"from":"hook/shop","to":"workflow/nested"}`},
		{http.MethodPost, "/deployments", `{"uri":"` + d.url + `","use_http_11":true}`},
	} {
		_, failure := d.request(r[0], r[1], r[2], nil)
		err = errors.Join(err, failure)
	}
	return err
}

// headersAt returns the headers that a receiver or the broker has got for a cause.
func (d *depot) headersAt(n cause) (headers [2]string, found bool) {
	for _, r := range d.broker.Records("out") {
		if string(r.Value) == n.key() {
			return [2]string{msg.HeaderOf(r.Headers, "traceparent"), msg.HeaderOf(r.Headers, "tracestate")}, true
		}
	}
	value, _ := d.got.Load(n.key())
	headers, found = value.([2]string)
	return headers, found
}

// redeliver waits for a dead letter, repairs its receiver, and sends it again from a request without a trace.
func (d *depot) redeliver(skip string) error {
	var letters struct {
		Rows []struct{ ID string } `json:"dead_letters"`
	}
	found := livetest.Wait(func() bool {
		if skip != "" {
			_, _ = d.request(http.MethodPost, skip, "", nil) // it is refused until the post has failed
		}
		body, err := d.request(http.MethodGet, "/v1/dead-letters", "", nil)
		return err == nil && json.Unmarshal([]byte(body), &letters) == nil && len(letters.Rows) > 0
	})
	if !found {
		return errors.New("there is no dead letter")
	}
	d.broken.Store(false)
	_, err := d.request(http.MethodPost, "/v1/dead-letters/"+letters.Rows[0].ID+"/redeliver", "", nil)
	return err
}

// causing makes a request whose context has the trace of a cause.
type causing func(c *holdfast.ClientContext, n cause) error

func byErrand(name string) causing {
	return func(c *holdfast.ClientContext, n cause) error {
		_, err := errand.Call(c, n.key(), name)
		return err
	}
}

func byTrip(leg string) causing {
	return func(c *holdfast.ClientContext, n cause) error {
		_, err := trips.Submit(c, n.key(), leg)
		return err
	}
}

func byQueuedRun(c *holdfast.ClientContext, n cause) error {
	_, err := queued.Submit(c, n.key(), int(n))
	return err
}

func (d *depot) bySignal(c *holdfast.ClientContext, n cause) error {
	return errors.Join(byTrip("wait")(d.server.Client().With(d.t.Context()), n), byErrand("signal")(c, n))
}

func (d *depot) byRecord(topic string) causing {
	return func(_ *holdfast.ClientContext, n cause) error {
		d.broker.Append(topic, broker.Record{Key: []byte(n.key()), Value: []byte(n.key()), Headers: []msg.Header{
			{Name: "content-type", Value: "application/json"}, {Name: "traceparent", Value: n.parent()}, {Name: "tracestate", Value: n.state()},
		}})
		return nil
	}
}

func (d *depot) byWebhook(_ *holdfast.ClientContext, n cause) error {
	sum := hmac.New(sha256.New, []byte(hookSecret))
	sum.Write([]byte(n.key()))
	_, err := d.request(http.MethodPost, "/v1/hooks/shop", n.key(), http.Header{
		"Content-Type": {"application/json"}, "X-Github-Delivery": {n.key()}, "X-Hub-Signature-256": {fmt.Sprintf("sha256=%x", sum.Sum(nil))},
		"Traceparent": {n.parent()}, "Tracestate": {n.state()},
	})
	return err
}

func (d *depot) byDeadLetter(name, skip string) causing {
	return func(c *holdfast.ClientContext, n cause) error {
		d.broken.Store(true)
		return errors.Join(byErrand(name)(c, n), d.redeliver(skip))
	}
}

// relation says how a delivery belongs to its cause.
type relation int

const (
	inTrace  relation = iota
	keyed             // in the trace, and its span has the key of the cause
	outbound          // in the trace, and its receiver gets its span in the headers
	linked            // it has the key of the cause, and links to the trace
)

type deliveryCase struct {
	name     string
	cause    causing
	span     string
	relation relation
	count    int // of the causes, which pile up behind the gate if there are several
}

func (d *depot) cases() []deliveryCase {
	return []deliveryCase{
		{"a message", byErrand("send"), "till pay", keyed, 3},
		{"a delayed message", byErrand("delay"), "till pay", keyed, 3},
		{"a reminder", byErrand("remind"), "clerk note", linked, 3},
		{"an event", byErrand("raise"), "till audit", keyed, 3},
		{"a signal", d.bySignal, "turn trip", linked, 3},
		{"a child", byTrip("child"), "run nested", keyed, 3},
		{"a queued run", byQueuedRun, "workflow queued", keyed, 3},
		{"the wait of a queued run", byQueuedRun, "wait permit", keyed, 3},
		{"a queued activity", byTrip("load"), "activity load", outbound, 3},
		{"a call of an activity", byTrip("load"), "till pay", keyed, 3},
		{"an activity on a worker", byTrip("drive"), "activity drive", outbound, 3},
		{"a call of a worker", byTrip("drive"), "till pay", keyed, 3},
		{"a publication", byErrand("sales"), "publish sales", inTrace, 3},
		{"a topic to an entity", byErrand("sales"), "till pay", keyed, 3},
		{"a topic to a URL", byErrand("news"), "deliver news", outbound, 5},
		{"an append", byErrand("append"), "append inbox", inTrace, 3},
		{"a feed to an endpoint", byErrand("append"), "deliver inbox", outbound, 5},
		{"a sink", byErrand("orders"), "deliver orders", outbound, 5},
		{"a source", d.byRecord("in"), "receive in", inTrace, 3},
		{"a source to an entity", d.byRecord("in"), "till pay", keyed, 3},
		{"a source through a topic to a URL", d.byRecord("relayed"), "deliver news", outbound, 3},
		{"a webhook", d.byWebhook, "run nested", inTrace, 3},
		{"a service", byTrip("service"), "activity invocation-attempt", outbound, 3},
		{"a redelivered message", d.byDeadLetter("fail", ""), "till pay", keyed, 1},
		{"a redelivered event", d.byDeadLetter("risky", "/v1/topics/risky/subscriptions/mail/skip"), "deliver risky", outbound, 1},
	}
}

// check waits for the delivery of a cause.
func (d *depot) check(t *testing.T, spans *collector, c deliveryCase, n cause) {
	t.Helper()
	var headers [2]string
	if c.relation == outbound {
		livetest.Eventually(t, "the receiver has "+n.key(), func() (found bool) {
			headers, found = d.headersAt(n)
			return found
		})
	}
	span := spans.await(t, c.span, func(s received) bool {
		switch c.relation {
		case linked:
			return s.key == n.key() && slices.Contains(s.linked, n.trace())
		case outbound:
			return s.trace == n.trace() && headers == [2]string{"00-" + s.trace + "-" + s.id + "-01", n.state()}
		}
		return s.trace == n.trace() && (c.relation == inTrace || s.key == n.key())
	})
	if c.relation != linked && span.state != n.state() {
		t.Errorf("got the tracestate %q in %+v, want %q", span.state, span, n.state())
	}
}

func (d *depot) runCases(t *testing.T, spans *collector, remote *holdfast.Client) {
	for index, c := range d.cases() {
		t.Run(c.name, func(t *testing.T) {
			first := cause(100 * (index + 1))
			if c.count > 1 {
				d.gate.Lock()
			}
			var err error
			for n := first; n < first+cause(c.count); n++ {
				err = errors.Join(err, c.cause(remote.With(client.WithTracestate(client.WithTraceparent(t.Context(), n.parent()), n.state())), n))
			}
			if c.count > 1 {
				d.gate.Unlock()
			}
			if err != nil {
				t.Fatal(err)
			}
			for n := first; n < first+cause(c.count); n++ {
				d.check(t, spans, c, n)
			}
		})
	}
}

// checkRedelivery wants the failed turn of the handler fragile and its redelivery in the trace of their cause.
func checkRedelivery(t *testing.T, spans *collector) {
	t.Helper()
	turns := slices.DeleteFunc(spans.all(), func(s received) bool { return s.name != "clerk fragile" })
	if len(turns) != 2 {
		t.Errorf("got the turns %+v, want a failed one and its redelivery", turns)
	}
	for _, s := range turns {
		n, err := strconv.Atoi(s.key)
		if err != nil || s.trace != cause(n).trace() || s.state != cause(n).state() {
			t.Errorf("got %+v, want it in the trace of its key", s)
		}
	}
}

func newDepot(t *testing.T) *depot {
	t.Setenv("DEPOT_SECRET", hookSecret)
	d := &depot{t: t}
	d.broker.Fail = func(ctx context.Context, _ string) error {
		d.pass()
		return ctx.Err()
	}
	web := livetest.NewUnstartedServer(t, d)
	web.Start()
	t.Cleanup(web.Close)
	d.url = web.URL
	return d
}

// Goal: every kind of delivery is in the trace of its own cause, even if other causes have woken its sender.
// Method: several traced requests for each kind, while the receivers are held back, and a collector of OTLP.
func TestEveryDeliveryBelongsToTheTraceOfItsCause(t *testing.T) {
	spans, d := newCollector(t), newDepot(t)
	serve(t, t.TempDir(), func(s *server.Server, c *holdfast.ClientContext) error {
		d.server = s
		if err := d.connect(); err != nil {
			return err
		}
		ctx, stop := context.WithCancel(c)
		ended, worker := make(chan error), server.WorkConfig{App: d.app(), Pool: "drivers", Server: s.Addr(), Logger: slog.New(slog.DiscardHandler)}
		go func() { ended <- server.Work(ctx, worker, OpenTelemetry()) }()
		remote := holdfast.Dial("http://" + s.Addr())
		d.runCases(t, spans, remote)
		stop()
		return <-ended
	}, d.configure)

	checkRedelivery(t, spans)
	all := map[string]received{}
	for _, s := range spans.all() {
		if twin, found := all[s.id]; found {
			t.Errorf("got %+v and %+v, want each id once", twin, s)
		}
		all[s.id] = s
		if strings.Contains(s.name, `\`) || strings.Contains(s.name, "kar") {
			t.Errorf("got the internal name %q", s.name)
		}
	}
	for _, s := range all {
		if parent, found := all[s.parent]; s.parent != "" && s.parent != "00000000000000ff" && (!found || parent.trace != s.trace) {
			t.Errorf("the parent of %+v is missing in its trace", s)
		}
	}
}

func TestServerWithoutTracingPostsNoTrace(t *testing.T) {
	t.Setenv("OTEL_SDK_DISABLED", "true")
	d := newDepot(t)
	serve(t, t.TempDir(), func(s *server.Server, c *holdfast.ClientContext) error {
		d.server = s
		err := d.connect()
		for index, name := range []string{"news", "append", "orders"} {
			n := cause(index + 1)
			if err = errors.Join(err, byErrand(name)(s.Client().With(client.WithTraceparent(c, n.parent())), n)); err != nil {
				return err
			}
			livetest.Eventually(t, "the delivery of "+name, func() bool {
				headers, found := d.headersAt(n)
				if headers != [2]string{} {
					t.Errorf("%s: got the headers %q, want none", name, headers)
				}
				return found
			})
		}
		return nil
	}, d.configure)
}
