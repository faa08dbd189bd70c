//go:build integration

package world

// Goal: the checks of both laws find each violation, and accept its nearest lawful history. Method: hand-written records.

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

var (
	aParent = msg.Ref{Kind: "flow", Key: "parent"}
	aChild  = msg.Ref{Kind: "flow", Key: "child"}
	aFault  = msg.Errorf(msg.CodeResourceExhausted, "the backlog is full")
)

// story gives records to the account alone.
type story struct {
	*World
	index  msg.Index
	number msg.Number
}

func (s *story) write(r msg.Record) {
	s.index++
	r.Index = s.index
	s.watch.account.fold(&r)
}

// send writes a record with a message.
func (s *story) send(r msg.Record, m msg.Message) *msg.Message {
	s.number++
	m.ID.Number, m.Invocation, m.Sender = s.number, msg.NewInvocationID(0, 1, uint64(s.number)), r.Instance
	r.Outbox = []*msg.Message{&m}
	s.write(r)
	return &m
}

// begin begins a run, and returns the address of its first step.
func (s *story) begin(ref msg.Ref, w msg.Workflow, start ...msg.MessageID) msg.ReplyTo {
	w.Run, w.Status = s.index+1, msg.WorkflowRunning
	s.write(msg.Record{Instance: ref, Workflow: &w, Consumed: start})
	return msg.ReplyTo{Target: ref, Run: w.Run, Step: 1}
}

func turnOf(ref msg.Ref, awaits ...msg.StepNumber) msg.Record {
	return msg.Record{Instance: ref, Changes: []msg.Change{{Kind: msg.ChangeAppend, Field: msg.JournalField, Value: msg.AppendEntry(nil, &msg.Entry{AwaitsSteps: awaits})}}}
}

func consuming(m *msg.Message, r msg.Record) msg.Record {
	r.Instance, r.Consumed = m.Target, []msg.MessageID{m.ID}
	return r
}

func lettersIf(lawful bool, m msg.Message) []msg.DeadLetter {
	if !lawful {
		return nil
	}
	return []msg.DeadLetter{{ID: msg.InvocationID{9}, Message: m}}
}

var stories = []struct {
	want string // in the violation
	tell func(s *story, lawful bool)
}{
	{"the message add for kind/key from flow/parent has had no effect", func(s *story, lawful bool) {
		m := s.send(msg.Record{Instance: aParent}, msg.Message{Kind: msg.MessageSend, Target: anEntity, Handler: "add"})
		s.evidence.noteOutcome(&msg.Turn{Message: m}, &msg.Outcome{Err: aFault, Keep: lawful})
		s.write(consuming(m, msg.Record{}))
	}},
	{"the message cue for flow/child has had no effect", func(s *story, lawful bool) {
		m := s.send(msg.Record{}, msg.Message{Kind: msg.MessageSignal, Target: aChild, Handler: "cue"})
		s.write(consuming(m, msg.Record{DeadLetters: lettersIf(lawful, *m)}))
	}},
	{"the event tremor at kind/key has had no effect", func(s *story, lawful bool) {
		m := s.send(msg.Record{}, msg.Message{Kind: msg.MessageEventAbort, Target: anEntity, Handler: "tremor", Err: aFault})
		s.write(consuming(m, msg.Record{DeadLetters: lettersIf(lawful, *m)}))
	}},
	{"the start of flow/child from flow/parent was refused, and there is no dead letter; flow/parent had ended", func(s *story, lawful bool) {
		step := s.begin(aParent, msg.Workflow{})
		start := s.send(turnOf(aParent), msg.Message{Kind: msg.MessageCall, Target: aChild, Handler: msg.HandlerRun, ReplyTo: step})
		s.begin(aChild, msg.Workflow{Queued: true}, start.ID)
		reply := s.send(msg.Record{Instance: aChild, Changes: []msg.Change{{Kind: msg.ChangeDelete}}},
			msg.Message{Kind: msg.MessageReply, Target: aParent, ReplyTo: step, Err: aFault})
		if lawful {
			s.write(consuming(reply, turnOf(aParent)))
			return
		}
		s.write(msg.Record{Instance: aParent, Workflow: &msg.Workflow{Run: step.Run, Status: msg.WorkflowCompleted}})
		s.write(consuming(reply, msg.Record{}))
	}},
	{"the result of step 1 of flow/parent has had no effect", func(s *story, lawful bool) {
		reply := s.send(msg.Record{}, msg.Message{Kind: msg.MessageReply, Target: aParent, ReplyTo: s.begin(aParent, msg.Workflow{})})
		if lawful {
			s.begin(aParent, msg.Workflow{})
		}
		s.write(consuming(reply, msg.Record{}))
	}},
	{"activity mail of kind/key has had no effect", func(s *story, lawful bool) {
		task := msg.Task{Run: 1, Step: 1, Activity: "mail", Silent: true}
		s.write(msg.Record{Instance: anEntity, Tasks: []msg.Task{task}})
		s.write(msg.Record{Instance: anEntity, TasksEnded: []msg.TaskName{task.Name()}, DeadLetters: lettersIf(lawful, msg.Message{Target: anEntity, Handler: "mail"})})
	}},
	{"reminder r of kind/key has had no effect", func(s *story, lawful bool) {
		s.write(reminds)
		s.evidence.noteOutcome(timer, &msg.Outcome{Err: aFault, Keep: lawful, Forget: []string{"r"}})
		s.write(msg.Record{Instance: anEntity, Forget: []string{"r"}})
	}},
	{"the dead letter of the message add for kind/key has had no effect", func(s *story, lawful bool) {
		letters := lettersIf(true, msg.Message{Target: anEntity, Handler: "add"})
		if s.write(msg.Record{DeadLetters: letters}); lawful {
			s.evidence.noteCommand(&msg.Command{Request: &msg.Request{Operation: msg.OperationDiscard, Invocation: letters[0].ID}})
		}
		s.write(msg.Record{Discarded: []msg.InvocationID{letters[0].ID}})
	}},
	{"flow/parent waits for the result of step 1, which nothing will send", func(s *story, lawful bool) {
		step := s.begin(aParent, msg.Workflow{})
		if s.write(turnOf(aParent, 1)); lawful {
			s.begin(aChild, msg.Workflow{Callers: []msg.ReplyTo{step}})
		}
	}},
	{"a request to kind/key was accepted, and waits for a result that nothing will send", func(s *story, lawful bool) {
		r := msg.Record{Answers: []msg.Answer{{Invocation: msg.InvocationID{7}, Status: msg.StatusPending, Submitted: true, Target: anEntity}}}
		if lawful {
			r.Accepted = &msg.Message{Kind: msg.MessageSend, Target: anEntity, Invocation: msg.InvocationID{7}}
		}
		s.write(r)
	}},
	{"flow/child waits for the message add for kind/key from flow/child; the message add for kind/key from flow/child waits for " +
		"the lock of kind/key, held by flow/parent; flow/parent waits for flow/child", func(s *story, lawful bool) {
		parent := s.begin(aParent, msg.Workflow{Paused: lawful})
		s.write(msg.Record{Instance: anEntity, Locks: []msg.LockChange{{Holder: msg.Holder{Workflow: aParent, Run: parent.Run}}}})
		s.write(turnOf(aParent, 1))
		child := s.begin(aChild, msg.Workflow{Callers: []msg.ReplyTo{parent}})
		s.send(turnOf(aChild, 1), msg.Message{Kind: msg.MessageCall, Target: anEntity, Handler: "add", ReplyTo: child})
	}},
}

func TestAccountFindsEachViolationOfTheLaws(t *testing.T) {
	for _, c := range stories {
		for _, lawful := range []bool{false, true} {
			s := &story{World: newLogbook().World}
			s.write(msg.Record{Kinds: []msg.KindRule{{Kind: aParent.Kind, Form: msg.FormWorkflow}}})
			s.catch(func() {
				c.tell(s, lawful)
				s.checkWaits()
			})
			if got := s.result.Violation; lawful && got != "" || !lawful && !strings.Contains(got, c.want) {
				t.Errorf("lawful %v: got the violation %q; the one of the unlawful history has %q", lawful, got, c.want)
			}
		}
	}
}
