package model

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/crdtmodel"
)

type crdtServer struct {
	wire.UnimplementedCrdtServer
}

// crdtEntity is the state of one stream: a Vote if its id begins with that word, or else a
// PNCounter.
type crdtEntity struct {
	stream   wire.Crdt_HandleServer
	service  string // empty before the init, and after a deletion
	isVote   bool
	value    crdtValue
	watchers map[int64]*crdtmodel.StreamedRequest // the open commands by their ids
}

type crdtValue struct {
	count                   int64
	vote                    bool
	otherVotes, otherVoters int32
	consistency             wire.CrdtWriteConsistency // of the latest update
}

func (crdtServer) Handle(stream wire.Crdt_HandleServer) error {
	e := crdtEntity{stream: stream, watchers: map[int64]*crdtmodel.StreamedRequest{}}
	return each(stream, e.receive)
}

func (e *crdtEntity) receive(in *wire.CrdtStreamIn) error {
	switch init := in.GetInit(); {
	case e.service == "" && slices.Contains([]string{CRDT, CRDTTwo, CRDTConfigured}, init.GetServiceName()):
		e.service, e.isVote = init.ServiceName, strings.HasPrefix(init.EntityId, "Vote")
		e.value.merge(init.Delta)
		return nil
	case e.service == "":
	case in.GetDelta() != nil:
		e.value.merge(in.GetDelta())
		return e.notify()
	case in.GetDelete() != nil:
		e.service = ""
		return nil
	case in.GetStreamCancelled() != nil:
		return e.cancel(in.GetStreamCancelled().Id)
	case in.GetCommand() != nil:
		return e.run(in.GetCommand())
	}
	return unexpected(in)
}

func (e *crdtEntity) run(command *wire.Command) error {
	request, err := command.Payload.UnmarshalNew()
	if err != nil {
		return err
	}
	var reply *wire.CrdtReply
	switch request := request.(type) {
	case *crdtmodel.Request:
		reply = e.perform(command, request)
	case *crdtmodel.StreamedRequest:
		change := e.commit(e.value.after(request.InitialUpdate))
		reply = &wire.CrdtReply{ClientAction: e.show(request).clientAction(), StateAction: change, Streamed: command.Streamed}
		if command.Streamed {
			defer func() { e.watchers[command.Id] = request }() // its reply already has this change
		}
	default:
		return unexpected(command)
	}
	reply.CommandId = command.Id
	return e.send(&wire.CrdtStreamOut{Message: &wire.CrdtStreamOut_Reply{Reply: reply}}, reply.StateAction)
}

// perform changes the value, unless the request fails.
func (e *crdtEntity) perform(command *wire.Command, request *crdtmodel.Request) *wire.CrdtReply {
	r, value, deleted := result{reply: &crdtmodel.Response{}}, e.value, false
	for _, action := range request.Actions {
		switch a := action.Action.(type) {
		case *crdtmodel.RequestAction_Update:
			value = value.after(a.Update)
		case *crdtmodel.RequestAction_Delete:
			deleted = true
		case *crdtmodel.RequestAction_Forward:
			r.forward = target(CRDTTwo, a.Forward.Id)
		case *crdtmodel.RequestAction_Effect:
			r.addEffect(CRDTTwo, a.Effect.Id, a.Effect.Synchronous)
		case *crdtmodel.RequestAction_Fail:
			return &wire.CrdtReply{ClientAction: fail(command, a.Fail.Message, false)}
		}
	}
	change := e.commit(value)
	if e.service == CRDT {
		r.reply = &crdtmodel.Response{State: e.state()}
	}
	if deleted {
		e.service, change = "", &wire.CrdtStateAction{Action: &wire.CrdtStateAction_Delete{Delete: &wire.CrdtDelete{}}}
	}
	return &wire.CrdtReply{ClientAction: r.clientAction(), SideEffects: r.effects, StateAction: change}
}

func (e *crdtEntity) cancel(id int64) error {
	change := e.commit(e.value.after(e.watchers[id].GetCancelUpdate()))
	delete(e.watchers, id)
	response := &wire.CrdtStreamCancelledResponse{CommandId: id, StateAction: change}
	return e.send(&wire.CrdtStreamOut{Message: &wire.CrdtStreamOut_StreamCancelledResponse{StreamCancelledResponse: response}}, change)
}

// send sends a message, and notifies the watchers if its change is an update.
func (e *crdtEntity) send(out *wire.CrdtStreamOut, change *wire.CrdtStateAction) error {
	if err := e.stream.Send(out); err != nil || change.GetUpdate() == nil {
		return err
	}
	return e.notify()
}

// notify sends the state to the watchers.
func (e *crdtEntity) notify() error {
	for _, id := range slices.Sorted(maps.Keys(e.watchers)) {
		request := e.watchers[id]
		r, end := e.show(request), proto.Equal(request.EndState, e.state())
		for _, effect := range request.Effects {
			r.addEffect(CRDTTwo, effect.Id, effect.Synchronous)
		}
		if end {
			delete(e.watchers, id)
		} else if request.Empty && len(r.effects) == 0 {
			continue
		}
		m := &wire.CrdtStreamedMessage{CommandId: id, ClientAction: r.clientAction(), SideEffects: r.effects, EndStream: end}
		if err := e.stream.Send(&wire.CrdtStreamOut{Message: &wire.CrdtStreamOut_StreamedMessage{StreamedMessage: m}}); err != nil {
			return err
		}
	}
	return nil
}

// show returns the reply for a watcher.
func (e *crdtEntity) show(request *crdtmodel.StreamedRequest) *result {
	if request.Empty {
		return &result{}
	}
	return &result{reply: &crdtmodel.Response{State: e.state()}}
}

func (e *crdtEntity) state() *crdtmodel.State {
	v := e.value
	if e.isVote {
		vote := &crdtmodel.VoteValue{SelfVote: v.vote, VotesFor: v.otherVotes + v.ownVotes(), TotalVoters: v.otherVoters + 1}
		return &crdtmodel.State{Value: &crdtmodel.State_Vote{Vote: vote}}
	}
	return &crdtmodel.State{Value: &crdtmodel.State_Pncounter{Pncounter: &crdtmodel.PNCounterValue{Value: v.count}}}
}

// commit replaces the value, and returns the difference, or nil if there is none.
func (e *crdtEntity) commit(value crdtValue) *wire.CrdtStateAction {
	delta := &wire.CrdtDelta{}
	switch {
	case value.count != e.value.count:
		delta.Delta = &wire.CrdtDelta_Pncounter{Pncounter: &wire.PNCounterDelta{Change: value.count - e.value.count}}
	case value.vote != e.value.vote:
		delta.Delta = &wire.CrdtDelta_Vote{Vote: &wire.VoteDelta{SelfVote: value.vote}}
	default:
		return nil
	}
	e.value = value
	return &wire.CrdtStateAction{Action: &wire.CrdtStateAction_Update{Update: delta}, WriteConsistency: value.consistency}
}

// after returns the value after an update of a client, which may be nil.
func (v crdtValue) after(update *crdtmodel.Update) crdtValue {
	v.count += update.GetPncounter().GetChange()
	v.consistency = wire.CrdtWriteConsistency(update.GetWriteConsistency())
	if vote := update.GetVote(); vote != nil {
		v.vote = vote.SelfVote
	}
	return v
}

// merge applies a delta of the proxy, which may be nil.
func (v *crdtValue) merge(delta *wire.CrdtDelta) {
	v.count += delta.GetPncounter().GetChange()
	if vote := delta.GetVote(); vote != nil {
		v.vote = vote.SelfVote
		v.otherVotes, v.otherVoters = vote.VotesFor-v.ownVotes(), vote.TotalVoters-1
	}
}

func (v crdtValue) ownVotes() int32 {
	if v.vote {
		return 1
	}
	return 0
}
