package fold

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// run plays the engine for one invocation. Each turn also runs on a new fold, which must agree with the kept one.
type run struct {
	*testing.T
	fold    Fold
	header  msg.Workflow
	journal msg.Journal
	task    msg.Task
	last    *msg.Outcome
	tokens  byte
}

var own, other = invoke.ID{1}, invoke.ID{2}

const second = msg.Time(1e9)

func start(t *testing.T, sort invoke.Sort, key string) *run {
	r := &run{T: t, header: msg.Workflow{Run: 7, Status: msg.WorkflowRunning}}
	in := invoke.Input{ID: own, Target: invoke.Target{Service: "S", Key: key, Handler: "h", Sort: sort}, Argument: []byte("1")}
	r.turn(msg.Delivery{Kind: msg.DeliveryStart, Payload: in.Payload()})
	return r
}

// entered returns a run of an exclusive handler. Its task is step 2.
func entered(t *testing.T) *run { return start(t, invoke.SortExclusive, "k").turn(reply(1, "")) }

func (r *run) nextTurn(deliveries ...msg.Delivery) *msg.Turn {
	return &msg.Turn{Mode: msg.ModeWorkflow, Message: &msg.Message{Target: own.Ref()}, Workflow: &r.header,
		State: msg.Snapshot{Fields: r.journal}, Now: msg.Time(len(r.journal)+1) * second, Deliveries: deliveries}
}

func (r *run) turn(deliveries ...msg.Delivery) *run {
	r.Helper()
	t := r.nextTurn(deliveries...)
	r.last = r.fold.Turn(t)
	equal(r.T, r.last.Fault, "")
	equal(r.T, new(Fold).Turn(t), r.last)
	r.journal = append(r.journal, msg.AppendEntry(nil, &msg.Entry{Time: t.Now, Deliveries: deliveries, Steps: r.last.Steps}))
	for _, task := range r.last.Tasks {
		r.task = msg.Task{Run: r.header.Run, Step: task.Step}
	}
	return r
}

// made checks the kinds of the last turn's steps, with "end" for the end of the run.
func (r *run) made(want string) *msg.Outcome {
	r.Helper()
	var words []string
	for _, s := range r.last.Steps {
		words = append(words, s.Kind.String())
	}
	if r.last.Ended {
		words = append(words, "end")
	}
	equal(r.T, strings.Join(words, " "), want)
	return r.last
}

func (r *run) watched() *msg.Reply {
	return &msg.Reply{Version: msg.Index(len(r.journal)), Workflow: &r.header, State: &msg.Snapshot{Fields: r.journal}}
}

type attempt struct {
	*Cursor
	Replay
	run   *run
	sorts []byte // of the next batch
}

// begin begins the next attempt of the open task.
func (r *run) begin() *attempt {
	r.Helper()
	r.tokens++
	r.task.Attempt++
	c := NewCursor(&msg.TaskRun{Target: own.Ref(), Task: r.task}, [16]byte{r.tokens})
	equal(r.T, c.Observe(r.watched()), nil)
	equal(r.T, c.Settled(), true)
	return &attempt{Cursor: c, Replay: c.Begin(), run: r}
}

func (a *attempt) to(sorts ...invoke.Sort) *attempt {
	for _, sort := range sorts {
		a.sorts = append(a.sorts, byte(sort))
	}
	return a
}

// batch returns frames as a signal.
func (a *attempt) batch(list ...frames.Frame) msg.Delivery {
	a.run.Helper()
	for _, f := range list {
		_, err := a.Check(f)
		equal(a.run.T, err, nil)
	}
	b := &invoke.Batch{Deployment: fmt.Sprint("dp_", a.token[0]), Frames: list, Sorts: a.sorts}
	a.sorts = nil
	return msg.Delivery{Kind: msg.DeliverySignal, Name: invoke.RunBatch, Payload: a.Seal(b)}
}

// outcome returns frames as the outcome of the task.
func (a *attempt) outcome(list ...frames.Frame) msg.Delivery {
	return msg.Delivery{Kind: msg.DeliveryOutcome, Step: a.task.Step, Payload: a.batch(list...).Payload}
}

func (a *attempt) hears(want ...frames.Frame) {
	a.run.Helper()
	equal(a.run.T, a.Observe(a.run.watched()), nil)
	equal(a.run.T, a.News(), want)
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func reply(step msg.StepNumber, body string) msg.Delivery {
	return msg.Delivery{Kind: msg.DeliveryOutcome, Step: step, Payload: msg.Payload{Body: []byte(body)}}
}

func answer(step msg.StepNumber, f frames.Frame) msg.Delivery {
	return msg.Delivery{Kind: msg.DeliveryOutcome, Step: step, Payload: invoke.Frames(f)}
}

func failure(step msg.StepNumber, err *msg.Error) msg.Delivery {
	return msg.Delivery{Kind: msg.DeliveryOutcome, Step: step, Err: err}
}

func signal(f frames.Frame) msg.Delivery {
	return msg.Delivery{Kind: msg.DeliverySignal, Name: invoke.RunSignal, Payload: invoke.Frames(f)}
}

type body = frames.Message

var (
	cancellation = msg.Delivery{Kind: msg.DeliveryCancel}
	killing      = msg.Delivery{Kind: msg.DeliveryCancel, By: &msg.Origin{Sender: other.Ref()}}

	void       = frames.Result{}
	end        = frame(frames.TypeEnd, nil)
	suspension = frame(frames.TypeSuspension, nil)
	set        = frame(frames.TypeSetState, body{}.Text(1, "n").Bytes(3, body{}.Text(1, "1")))
	output     = frame(frames.TypeOutput, body{}.Bytes(14, body{}.Text(1, "2")))
)

func frame(t frames.Type, b body) frames.Frame { return frames.Frame{Type: t, Body: b} }

func value(text string) frames.Result { return frames.Result{HasValue: true, Value: []byte(text)} }

// command returns a command whose first field is a key or an id.
func command(t frames.Type, id uint64, first string) frames.Frame {
	return frame(t, body{}.Text(1, first).Number(11, id))
}

func sideEffect(id uint64) frames.Frame {
	return frame(frames.TypeRun, body{}.Number(11, id).Text(12, "roll"))
}

func proposal(id uint64, result string) frames.Frame {
	return frames.Frame{Type: frames.TypeProposal, Flags: frames.FlagAck, Body: body{}.Number(1, id).Text(14, result)}
}

func sleep(id, milliseconds uint64) frames.Frame {
	return frame(frames.TypeSleep, body{}.Number(1, milliseconds).Number(11, id))
}

// call takes the completion ids id and id+1.
func call(id uint64, key string) frames.Frame {
	return frame(frames.TypeCall, body{}.Text(1, "T").Text(2, "run").Text(3, "3").Text(5, key).Number(10, id).Number(11, id+1))
}

func send(id, milliseconds uint64) frames.Frame {
	return frame(frames.TypeSend, body{}.Text(1, "T").Text(2, "run").Number(4, milliseconds).Text(6, "k").Number(10, id))
}

func sendSignal(id string, number uint64) frames.Frame {
	return frame(frames.TypeSendSignal, body{}.Text(1, id).Number(2, number))
}
