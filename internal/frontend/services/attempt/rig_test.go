package attempt

import (
	"context"
	"crypto/rand"
	"io"
	"log/slog"
	"net/http"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/frontend/services"
	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/nodetest"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// peer is the service's side of an attempt.
type peer struct {
	http.ResponseWriter
	request *http.Request
	number  int32 // of the attempt, from 1
}

func (p peer) send(list ...frames.Frame) bool {
	p.Write(frames.Append(nil, list...))
	return http.NewResponseController(p.ResponseWriter).Flush() == nil
}

// await reads up to a frame of a type, and reports whether the request has one.
func (p peer) await(t frames.Type) bool {
	for {
		if f, err := frames.Read(p.request.Body, invoke.FrameBytesMax); err != nil || f.Type == t {
			return err == nil
		}
	}
}

func (p peer) hang() { <-p.request.Context().Done() }

func frame(t frames.Type, body frames.Message) frames.Frame { return frames.Frame{Type: t, Body: body} }

func output(value string) frames.Frame {
	return frame(frames.TypeOutput, frames.Message{}.Bytes(14, frames.Message{}.Text(1, value)))
}

func callOf(handler string) frames.Frame {
	return frame(frames.TypeCall, frames.Message{}.Text(1, "S").Text(2, handler).Number(10, 1).Number(11, 2))
}

var (
	end        = frame(frames.TypeEnd, nil)
	suspension = frame(frames.TypeSuspension, nil)
	run        = frame(frames.TypeRun, frames.Message{}.Number(11, 1))
	proposal   = frames.Frame{Type: frames.TypeProposal, Flags: frames.FlagAck, Body: frames.Message{}.Number(1, 1).Text(14, "4")}
	boom       = frame(frames.TypeError, frames.Message{}.Number(1, 500).Text(2, "boom"))
)

// rig is a node with the service S. The handler "script" is the test's, and "good" returns 1.
type rig struct {
	*testing.T
	client     *Client
	deployment *registry.Deployment
	node       *node.Node
	close      func() error
	refuse     func(*msg.Request) bool // may be nil

	requests, batches, running atomic.Int32
}

func newRig(t *testing.T, h registry.Handler, script func(peer)) *rig {
	r := &rig{T: t}
	s := livetest.NewUnstartedServer(t, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		w.Header().Set("Content-Type", q.Header.Get("Accept"))
		if path.Base(q.URL.Path) == "good" {
			peer{w, q, 0}.send(output("1"), end)
			io.Copy(io.Discard, q.Body)
			return
		}
		script(peer{w, q, r.requests.Add(1)})
	}))
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	t.Cleanup(s.Close)
	h.Sort, h.RetryMax = invoke.SortService, time.Millisecond
	r.deployment = &registry.Deployment{ID: "dp_1", URI: s.URL, Streams: true, Protocol: 7,
		Services: map[string]map[string]*registry.Handler{"S": {"script": &h, "good": {Sort: invoke.SortService}}}}
	r.client = New(Config{Find: r.find, CheckURL: func(string) error { return nil }, Inactivity: time.Hour, Abort: time.Hour})
	data, err := embedded.Open(embedded.Config{Dir: t.TempDir(), Identity: host.Identity{Partitions: 2}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { data.Close() })
	r.node, err = node.Start(t.Context(), node.Config{
		Host: data, Program: services.NewProgram(time.Hour, r), Rows: nodetest.Rows(t), Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	r.close = sync.OnceValue(func() error { return r.node.Close(context.Background()) })
	t.Cleanup(r.client.Close)
	t.Cleanup(func() { r.close() })
	return r
}

func (r *rig) find(_ context.Context, _, service, handler string) (*registry.Deployment, *registry.Handler, *msg.Error) {
	if h := r.deployment.Services[service][handler]; h != nil {
		return r.deployment, h, nil
	}
	return nil, nil, msg.NotFound("%s is not registered", handler)
}

func (r *rig) Perform(ctx context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	r.running.Add(1)
	defer r.running.Add(-1)
	return r.client.Perform(ctx, r, t)
}

func (r *rig) Ready() error { return nil }

func (r *rig) SendHidden(q *msg.Request, w msg.Waiter) func() {
	if q.Handler == invoke.RunBatch {
		r.batches.Add(1)
	}
	if r.refuse != nil && r.refuse(q) {
		w.Answer(msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "refused")})
		return func() {}
	}
	return r.node.Door().SendHidden(q, w)
}

func (r *rig) do(o msg.Operation, out msg.Outgoing) msg.Reply {
	r.Helper()
	reply := r.node.Door().Do(r.Context(), invoke.Request(o, out))
	if reply.Err != nil {
		r.Fatalf("%v: %v", o, reply.Err)
	}
	return reply
}

// start returns a message to a new run.
func (r *rig) start(handler string) msg.Outgoing {
	in := &invoke.Input{Target: invoke.Target{Service: "S", Handler: handler, Sort: invoke.SortService}}
	rand.Read(in.ID[:])
	r.do(msg.OperationSubmit, invoke.Start(in, false, 0))
	return msg.Outgoing{Target: in.ID.Ref()}
}

// stopped waits until a run has ended or is paused.
func (r *rig) stopped(to msg.Outgoing) *msg.Workflow {
	r.Helper()
	var reply msg.Reply
	for reply.Err == nil {
		reply = r.node.Door().Do(r.Context(), &msg.Request{Operation: msg.OperationWatch, Hidden: true, Target: to.Target, Version: reply.Version, Wait: true})
		if w := reply.Workflow; w != nil && (w.Paused || w.Status.Ended()) {
			return w
		}
	}
	r.Fatal(reply.Err)
	return nil
}

func (r *rig) wantOutput(to msg.Outgoing, want string) {
	r.Helper()
	if w := r.stopped(to); string(w.Output.Body) != want {
		r.Fatalf("got %.20q, %v with %v, want %.20q", w.Output.Body, w.Err, w.Attributes, want)
	}
}

func (r *rig) wantIdle() {
	r.Helper()
	livetest.Eventually(r, "no attempt and no stream is left", func() bool {
		return r.running.Load() == 0 && len(r.client.slotsOf(r.deployment).held) == 0
	})
}

// leaveOneSlot is called before the first attempt.
func (r *rig) leaveOneSlot() { r.client.slotsOf(r.deployment).held = make(chan struct{}, 1) }
