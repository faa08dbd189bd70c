package proxy_test

import (
	"context"
	"fmt"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/legacywire"
)

// legacyCounter lets the model serve a PNCounter in the legacy dialect. Like the library for Java,
// it fails at a change of a value that it does not have.
type legacyCounter struct {
	grpc.ServerStream
	hasValue bool
}

func (s *legacyCounter) RecvMsg(m any) error {
	var got legacywire.StreamIn
	if err := s.ServerStream.RecvMsg(&got); err != nil {
		return err
	}
	switch in, init := m.(*wire.CrdtStreamIn), got.GetInit(); {
	case init != nil:
		s.hasValue = init.State != nil
		parsed(in, fmt.Sprintf("init {service_name: %q delta {pncounter {change: %d}}}", init.ServiceName, init.State.GetPncounter().GetValue()))
	case got.GetChanged() != nil && s.hasValue:
		parsed(in, fmt.Sprintf("delta {pncounter {change: %d}}", got.GetChanged().GetPncounter().GetChange()))
	case got.GetCommand() != nil:
		in.Message = &wire.CrdtStreamIn_Command{Command: got.GetCommand()}
	case got.GetStreamCancelled() != nil:
		in.Message = &wire.CrdtStreamIn_StreamCancelled{StreamCancelled: got.GetStreamCancelled()}
	}
	return nil
}

func (s *legacyCounter) SendMsg(m any) error {
	encoded, err := proto.Marshal(m.(proto.Message))
	out := new(legacywire.StreamOut)
	if err == nil {
		err = proto.Unmarshal(encoded, out)
	}
	if err != nil {
		return err
	}
	if update := m.(*wire.CrdtStreamOut).GetReply().GetStateAction().GetUpdate(); update != nil {
		format := map[bool]string{false: "create {pncounter {value: %d}}", true: "update {pncounter {change: %d}}"}[s.hasValue]
		out.GetReply().StateAction = parsed(new(legacywire.StateAction), fmt.Sprintf(format, update.GetPncounter().GetChange()))
		s.hasValue = true
	}
	return s.ServerStream.SendMsg(out)
}

func (r *rig) joinLegacy() *process {
	f := newFunction(r.t, grpc.ChainStreamInterceptor(func(service any, s grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		if info.FullMethod == wire.Crdt_Handle_FullMethodName {
			s = &legacyCounter{ServerStream: s}
		}
		return handle(service, s)
	}))
	once(f, func(s *wire.EntitySpec) { s.ServiceInfo = nil })
	return startProxy(r.t, r.address, f, proxy.Config{})
}

func (f *function) legacyInits() (count int) {
	for _, m := range seen[*legacywire.StreamIn](f) {
		if m.GetInit() != nil {
			count++
		}
	}
	return count
}

func TestDialectsShareACRDTAcrossARestart(t *testing.T) {
	r := newRig(t)
	old, current := r.joinLegacy(), r.join(proxy.Config{})
	old.wantCRDT("-3", "c", "update {pncounter {change: -3}}")
	current.wantCRDT("-2", "c", addOne)
	old.wantCRDT("-1", "c", addOne)

	old.wantCRDT("0", "d", "")
	current.wantCRDT("1", "d", addOne)
	old.wantCRDT("2", "d", addOne)
	r.stop()
	r.start()
	r.joinLegacy().wantCRDT("-1", "c", "")
	current.wantCRDT("2", "d", "")
}

func TestLegacyWatchersGetTheFirstValueOfAnotherProxy(t *testing.T) {
	r := newRig(t)
	old, current := r.joinLegacy(), r.join(proxy.Config{})
	on(old.f, func(_ context.Context, m *legacywire.StreamOut) error {
		if reply := m.GetReply(); reply.GetStreamed() {
			reply.SideEffects = []*wire.SideEffect{{ServiceName: model.Sourced, CommandName: "Process", Payload: model.Pack(sourced("log", "emit x")), Synchronous: true}}
		}
		return nil
	})
	endless, _ := old.watch(`id: "c"`)
	ending, _ := old.watch(`id: "c" end_state {pncounter {value: 1}}`)
	endless("0")
	ending("0")
	current.wantCRDT("1", "c", addOne)
	endless("1")
	ending("OK")
	old.wantCRDT("2", "c", addOne)
	endless("2")
	old.want("xx", sourced("log"))
}

func TestLegacyWatcherEndsIfItsSecondRunChangesTheValue(t *testing.T) {
	r := newRig(t)
	old, current := r.joinLegacy(), r.join(proxy.Config{})
	watcher, _ := old.watch(`id: "c"`)
	watcher("0")
	once(old.f, func(m *legacywire.StreamOut) {
		m.GetReply().StateAction = parsed(new(legacywire.StateAction), "update {pncounter {change: 5}}")
	})
	current.wantCRDT("1", "c", addOne)
	watcher("Unavailable")
	old.wantCRDT("1", "c", "")
}

func TestLegacyCRDTRestartsAfterAFailureUnlessItHasWatchers(t *testing.T) {
	p := newRig(t).joinLegacy()
	const fail = `fail {message: "boom"}`
	p.wantCRDT("1", "c", addOne)
	p.wantCRDT("boom", "c", fail)
	watcher, _ := p.watch(`id: "c"`)
	watcher("1")
	p.wantCRDT("boom", "c", fail)
	p.wantCRDT("2", "c", addOne)
	watcher("2")
	if got := p.f.legacyInits(); got != 2 {
		t.Errorf("got %d streams, want 2", got)
	}
}

func TestSecondCreationIsAnInvalidReply(t *testing.T) {
	p := newRig(t).joinLegacy()
	p.wantCRDT("1", "c", addOne)
	once(p.f, func(m *legacywire.StreamOut) {
		m.GetReply().StateAction = parsed(new(legacywire.StateAction), "create {pncounter {value: 2}}")
	})
	wantIn(t, p.crdt("c", addOne), "creates a CRDT that exists")
	p.wantCRDT("1", "c", "")
}

// The library for JavaScript fails in this way if a command deletes a value that has a watcher.
func TestCommandRunsAgainAfterTheFailureOfAWatcher(t *testing.T) {
	p := newRig(t).join(proxy.Config{})
	watcher, _ := p.watch(`id: "c"`)
	watcher("0")
	once(p.f, func(m *wire.CrdtStreamOut) { parsed(m, `failure {command_id: 1 description: "boom"}`) })
	p.wantCRDT("1", "c", addOne)
	watcher("Unavailable")
}
