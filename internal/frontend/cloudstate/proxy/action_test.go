package proxy_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/actionmodel"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

type step = actionmodel.ProcessStep

func reply(text string) *step {
	return &step{Step: &actionmodel.ProcessStep_Reply{Reply: &actionmodel.Reply{Message: text}}}
}

func forward(id string) *step {
	return &step{Step: &actionmodel.ProcessStep_Forward{Forward: &actionmodel.Forward{Id: id}}}
}

func await(id string) *step {
	return &step{Step: &actionmodel.ProcessStep_Effect{Effect: &actionmodel.SideEffect{Id: id, Synchronous: true}}}
}

// action returns a request with a group for each step.
func action(steps ...*step) *actionmodel.Request {
	r := new(actionmodel.Request)
	for _, s := range steps {
		r.Groups = append(r.Groups, &actionmodel.ProcessGroup{Steps: []*step{s}})
	}
	return r
}

var shapes = []string{"Unary", "StreamedIn", "StreamedOut", "Streamed"}

func TestActionsOfAllShapesTakeTheirSteps(t *testing.T) {
	r := newRig(t)
	p := r.join(proxy.Config{})
	for _, shape := range shapes {
		request := action(await(to(shape, "1")), forward(to(shape, "2")))
		if got, err := p.invoke(t.Context(), model.Action, "Process"+shape, nil, request); got != "12" || err != nil {
			t.Errorf("%s for a client: got %q and error %v, want 12", shape, got, err)
		}
		once(p.f, func(m sourcedOut) {
			m.GetReply().ClientAction.Action = &wire.ClientAction_Forward{Forward: &wire.Forward{ServiceName: model.Action, CommandName: "Process" + shape, Payload: model.Pack(request)}}
		})
		p.want("1212", sourced("a"))
	}
	livetest.Eventually(t, "no action is stored", func() bool { return strings.Contains(r.http(http.MethodGet, "/v1/entities/cloudstate-action"), "[]") })
}

func TestActionIsSentAgainOnlyIfThatIsInvisible(t *testing.T) {
	p := newRig(t).join(proxy.Config{})
	once(p.f, func(*wire.ActionResponse) { p.f.switchTo(p.f.direct) })
	p.want("x", action(reply("x")))
	on(p.f, func(_ context.Context, m *wire.ActionResponse) error {
		if m.GetForward() != nil {
			return status.Error(codes.Unavailable, "gone")
		}
		return nil
	})
	for shape, want := range map[string]string{"StreamedOut": "x", "StreamedIn": ""} {
		got, err := p.invoke(t.Context(), model.Action, "Process"+shape, nil, action(reply("x"), forward("y")))
		if got != want || status.Code(err) != codes.Unavailable {
			t.Errorf("%s: got %q and error %v, want %q and Unavailable", shape, got, err, want)
		}
	}
	on(p.f, func(context.Context, *wire.ActionResponse) error { return status.Error(codes.NotFound, "no such cart") })
	p.wantError(codes.NotFound, "desc = no such cart", action(reply("x")))
	on(p.f, func(context.Context, *wire.ActionResponse) error {
		return status.Error(codes.ResourceExhausted, "slow down")
	})
	p.wantError(codes.ResourceExhausted, "desc = slow down", action(reply("x")))
}

// statelessFunction replies with the name of the method of the protocol.
func statelessFunction(_ any, s grpc.ServerStream) error {
	for {
		var c wire.FunctionCommand
		if err := s.RecvMsg(&c); errors.Is(err, io.EOF) {
			break
		} else if err != nil || c.Name == "" || c.Payload == nil || len(c.ProtoReflect().GetUnknown()) > 0 {
			return status.Errorf(codes.InvalidArgument, "got %v and error %v", &c, err)
		}
	}
	name, _ := grpc.MethodFromServerStream(s)
	response := &actionmodel.Response{Message: name}
	return s.SendMsg(&wire.FunctionReply{Response: &wire.FunctionReply_Reply{Reply: &wire.Reply{Payload: model.Pack(response)}}})
}

func TestLegacyDialectHasEntitiesAndStatelessFunctions(t *testing.T) {
	r, f := newRig(t), newFunction(t, grpc.UnknownServiceHandler(statelessFunction))
	const stateless = "cloudstate.function.StatelessFunction"
	once(f, func(s *wire.EntitySpec) {
		s.ServiceInfo, s.Entities = &wire.ServiceInfo{}, append(s.Entities[:1], &wire.Entity{EntityType: stateless, ServiceName: model.Action})
	})
	p := startProxy(t, r.address, f, proxy.Config{})
	p.want("x", sourced("a", "emit x"))
	once(f, func(m sourcedOut) { m.GetReply().ClientAction.GetFailure().Restart = false })
	p.wantError(codes.Unknown, "dirty", sourced("a", "emit y", "fail dirty"))
	p.want("x", sourced("a"))
	for _, shape := range shapes {
		got, err := p.invoke(t.Context(), model.Action, "Process"+shape, []string{"cookie", "x"}, action())
		if want := path.Join("/", stateless, "handle"+shape); got != want || err != nil {
			t.Errorf("got %q and error %v, want %q", got, err, want)
		}
	}
}

func TestSideEffectsOfAStalledActionAreBoundedAndAllRun(t *testing.T) {
	p := newRig(t).join(proxy.Config{QueueMax: 6})
	const effects, slots = 200, 3
	var running, most, ended atomic.Int64
	resumed := make(chan struct{})
	on(p.f, func(ctx context.Context, m *wire.ActionCommand) error {
		if m.ServiceName == model.ActionTwo {
			if now := running.Add(1); now > slots {
				most.Store(now)
			}
			select {
			case <-resumed:
			case <-ctx.Done():
			}
			running.Add(-1)
			ended.Add(1)
		}
		return ctx.Err()
	})
	effect := &step{Step: &actionmodel.ProcessStep_Effect{Effect: &actionmodel.SideEffect{Id: "mail"}}}
	p.want("x", action(append(slices.Repeat([]*step{effect}, effects), reply("x"))...))
	livetest.Eventually(t, "the slots are full", func() bool { return running.Load() >= slots })
	p.want("x", sourced("other", "emit x"))
	close(resumed)
	livetest.Eventually(t, "all side effects have run", func() bool { return ended.Load() == effects })
	if most.Load() > 0 {
		t.Errorf("got %d side effects at once, want at most %d", most.Load(), slots)
	}
}
