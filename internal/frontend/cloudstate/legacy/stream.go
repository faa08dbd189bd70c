// Package legacy makes the stream of a CRDT entity in the legacy dialect look like one of protocol 0.2
// (docs/design/cloudstate.md#the-legacy-dialect).
//
// Invariants:
//
//  1. A whole state is the delta that makes it from an empty value, so both dialects store the same.
//  2. A user function creates a value only on a stream that has none. Its state would count twice.
//  3. Each cancellation gets one answer, and each command one reply, also from npm's library.
//
// The dialect cannot reliably give an open stream its first value: the caller opens another one.
package legacy

import (
	"context"
	"errors"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/legacywire"
)

// ErrCreatedTwice is the error of Recv for a user function that creates a value although it has one.
var ErrCreatedTwice = errors.New("it creates a CRDT that exists: send an update")

// npmLibrary is the name that npm's package has in a discovery.
const npmLibrary = "cloudstate"

// Stream is the stream of one entity. One goroutine may send while another one receives.
type Stream struct {
	grpc.ClientStream
	isNPM    bool
	hasValue atomic.Bool

	// Only Recv uses these ids of commands.
	replied   int64 // the greatest one with a reply
	cancelled int64 // of the last answer to a cancellation
}

var _ wire.Crdt_HandleClient = (*Stream)(nil)

// Open opens a stream to a user function, which has described itself with info.
func Open(ctx context.Context, conn grpc.ClientConnInterface, info *wire.ServiceInfo) (*Stream, error) {
	s, err := wire.NewCrdtClient(conn).Handle(ctx)
	if err != nil {
		return nil, err
	}
	return &Stream{ClientStream: s, isNPM: info.GetSupportLibraryName() == npmLibrary}, nil
}

// Send sends a message of protocol 0.2. A delta needs a stream that has a value.
func (s *Stream) Send(m *wire.CrdtStreamIn) error {
	switch m := m.Message.(type) {
	case *wire.CrdtStreamIn_Init:
		return s.sendInit(m.Init)
	case *wire.CrdtStreamIn_Delta:
		return s.sendDelta(m.Delta)
	case *wire.CrdtStreamIn_Delete:
		return s.SendMsg(&legacywire.StreamIn{Message: &legacywire.StreamIn_Deleted{Deleted: m.Delete}})
	case *wire.CrdtStreamIn_StreamCancelled:
		return s.sendCancellation(m.StreamCancelled)
	}
	return s.sendCommand(m.GetCommand())
}

// sendInit gives npm's library the entries of a map as a change. The library loads only some types
// from the state of a map, and an error in an init would end its process.
func (s *Stream) sendInit(init *wire.CrdtInit) error {
	s.hasValue.Store(init.Delta != nil)
	first := init.Delta
	inTwoSteps := s.isNPM && len(init.Delta.GetOrmap().GetAdded()) > 0
	if inTwoSteps {
		first = emptied(first)
	}
	err := s.SendMsg(&legacywire.StreamIn{Message: &legacywire.StreamIn_Init{
		Init: &legacywire.Init{ServiceName: init.ServiceName, EntityId: init.EntityId, State: stateOf(first)}}})
	if err != nil || !inTwoSteps {
		return err
	}
	return s.sendDelta(init.Delta)
}

func (s *Stream) sendDelta(d *wire.CrdtDelta) error {
	return s.SendMsg(&legacywire.StreamIn{Message: &legacywire.StreamIn_Changed{Changed: legacyDelta(d, s.isNPM)}})
}

func (s *Stream) sendCommand(c *wire.Command) error {
	return s.SendMsg(&legacywire.StreamIn{Message: &legacywire.StreamIn_Command{Command: c}})
}

// sendCancellation adds a probe for npm's library, which answers only if the command has set
// onStreamCancel. The probe is a command without a name and with the negated id. The library refuses
// it after the cancellation, runs no handler, and keeps the stream open.
func (s *Stream) sendCancellation(c *wire.StreamCancelled) error {
	err := s.SendMsg(&legacywire.StreamIn{Message: &legacywire.StreamIn_StreamCancelled{StreamCancelled: c}})
	if err != nil || !s.isNPM {
		return err
	}
	return s.sendCommand(&wire.Command{EntityId: c.EntityId, Id: -c.Id})
}

// Recv returns the next message in protocol 0.2.
func (s *Stream) Recv() (*wire.CrdtStreamOut, error) {
	for {
		var m legacywire.StreamOut
		if err := s.RecvMsg(&m); err != nil {
			return nil, err
		}
		switch probed := -m.GetFailure().GetCommandId(); {
		case !s.isNPM || probed <= 0:
			return s.translate(&m)
		case probed != s.cancelled:
			return s.cancelledResponse(&legacywire.CancelledResponse{CommandId: probed})
		}
	}
}

func (s *Stream) translate(m *legacywire.StreamOut) (*wire.CrdtStreamOut, error) {
	switch m := m.Message.(type) {
	case *legacywire.StreamOut_Reply:
		return s.reply(m.Reply)
	case *legacywire.StreamOut_StreamedMessage:
		return streamed(m.StreamedMessage), nil
	case *legacywire.StreamOut_StreamCancelledResponse:
		return s.cancelledResponse(m.StreamCancelledResponse)
	case *legacywire.StreamOut_Failure:
		return &wire.CrdtStreamOut{Message: &wire.CrdtStreamOut_Failure{Failure: m.Failure}}, nil
	}
	return new(wire.CrdtStreamOut), nil
}

func streamed(m *wire.CrdtStreamedMessage) *wire.CrdtStreamOut {
	return &wire.CrdtStreamOut{Message: &wire.CrdtStreamOut_StreamedMessage{StreamedMessage: m}}
}

func (s *Stream) reply(r *legacywire.Reply) (*wire.CrdtStreamOut, error) {
	if s.isNPM && r.CommandId <= s.replied && r.ClientAction.GetFailure() != nil { // onStateChange has called fail
		return streamed(&wire.CrdtStreamedMessage{CommandId: r.CommandId, ClientAction: r.ClientAction}), nil
	}
	s.replied = max(s.replied, r.CommandId)
	change, err := s.stateAction(r.StateAction)
	if err != nil {
		return nil, err
	}
	return &wire.CrdtStreamOut{Message: &wire.CrdtStreamOut_Reply{Reply: &wire.CrdtReply{CommandId: r.CommandId,
		ClientAction: r.ClientAction, SideEffects: r.SideEffects, StateAction: change, Streamed: r.Streamed}}}, nil
}

func (s *Stream) cancelledResponse(r *legacywire.CancelledResponse) (*wire.CrdtStreamOut, error) {
	s.cancelled = r.CommandId
	change, err := s.stateAction(r.StateAction)
	if err != nil {
		return nil, err
	}
	return &wire.CrdtStreamOut{Message: &wire.CrdtStreamOut_StreamCancelledResponse{
		StreamCancelledResponse: &wire.CrdtStreamCancelledResponse{CommandId: r.CommandId, SideEffects: r.SideEffects, StateAction: change}}}, nil
}

// stateAction accepts an update before any creation, as npm's library sends it for a default value.
func (s *Stream) stateAction(a *legacywire.StateAction) (*wire.CrdtStateAction, error) {
	change := &wire.CrdtStateAction{WriteConsistency: a.GetWriteConsistency()}
	switch a := a.GetAction().(type) {
	case nil:
		return nil, nil
	case *legacywire.StateAction_Create:
		if s.hasValue.Swap(true) {
			return nil, ErrCreatedTwice
		}
		change.Action = &wire.CrdtStateAction_Update{Update: deltaOfState(a.Create)}
	case *legacywire.StateAction_Update:
		s.hasValue.Store(true)
		change.Action = &wire.CrdtStateAction_Update{Update: currentDelta(a.Update)}
	case *legacywire.StateAction_Delete:
		change.Action = &wire.CrdtStateAction_Delete{Delete: a.Delete}
	}
	return change, nil
}
