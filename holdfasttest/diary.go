package holdfasttest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// The bounds of a failure's report, which should fit on a few screens.
const (
	diaryRunsMax  = 20
	diaryLinesMax = 50  // of each run
	diaryBytesMax = 200 // of each value
)

// diary has the steps of the runs in a world without faults. It outlives the world, which a failure ends at once.
type diary struct {
	logger *slog.Logger
	order  []*notedRun
	runs   map[msg.Holder]*notedRun
}

// notedRun is a run in a diary.
type notedRun struct {
	name, state string
	lines       []*notedLine
	steps       []*notedLine
}

// notedLine is a step or a signal.
type notedLine struct{ name, result string }

func newDiary(t testing.TB) *diary {
	return &diary{logger: slog.New(slog.NewTextHandler(testLog{t}, nil)), runs: map[msg.Holder]*notedRun{}}
}

// testLog writes lines to the log of a test.
type testLog struct{ t testing.TB }

func (l testLog) Write(line []byte) (int, error) {
	_, text, _ := strings.Cut(string(line), " ") // without the time, which is not that of the world
	l.t.Log(strings.TrimSuffix(text, "\n"))
	return len(line), nil
}

// runOf returns the run of a turn. A new one may have kept steps from before a restart.
func (d *diary) runOf(t *msg.Turn) *notedRun {
	id := msg.Holder{Workflow: t.Message.Target, Run: t.Workflow.Run}
	if known := d.runs[id]; known != nil {
		return known
	}
	r := &notedRun{name: id.Workflow.String()}
	d.runs[id] = r
	d.order = append(d.order, r)
	if t.State.Fields != nil {
		t.State.Fields.Items(msg.JournalField, func(_ int, item []byte) bool {
			entry, err := msg.DecodeEntry(item)
			r.add(entry.Deliveries, entry.Steps)
			return err == nil
		})
	}
	return r
}

func (r *notedRun) add(deliveries []msg.Delivery, steps []msg.Step) {
	for _, d := range deliveries {
		switch d.Kind {
		case msg.DeliveryOutcome:
			r.setResult(d.Step, resultText(d.Payload, d.Err))
		case msg.DeliverySignal:
			r.lines = append(r.lines, &notedLine{"   signal " + d.Name, resultText(d.Payload, nil)})
		}
	}
	for _, s := range steps {
		line := &notedLine{fmt.Sprintf("%2d %v %s", len(r.steps)+1, s.Kind, s.Name), "no result"}
		if s.Kind == msg.StepLocal {
			line.result = resultText(s.Output, s.Err)
		}
		r.lines = append(r.lines, line)
		r.steps = append(r.steps, line)
	}
}

// setResult sets the result of a step. The run may be nil.
func (r *notedRun) setResult(step msg.StepNumber, result string) {
	if r != nil && step > 0 && int(step) <= len(r.steps) {
		r.steps[step-1].result = result
	}
}

func resultText(output msg.Payload, err *msg.Error) string {
	switch {
	case err != nil:
		return "error " + msg.Shortened(err.Error(), diaryBytesMax)
	case len(output.Body) == 0:
		return "done"
	case !json.Valid(output.Body):
		return fmt.Sprintf("%d bytes of %s", len(output.Body), output.ContentType)
	}
	return msg.Shortened(string(output.Body), diaryBytesMax)
}

// stateAfter describes a run after a turn.
func stateAfter(o *msg.Outcome) string {
	switch {
	case o.Fault != "":
		return "is parked: " + o.Fault
	case o.Tail != nil:
		return "continues as " + o.Tail.Target.String()
	case o.Ended:
		return "has returned: " + resultText(o.Output, o.Err)
	case len(o.AwaitsSignals) > 0:
		return "waits for the signal " + strings.Join(o.AwaitsSignals, " or ")
	}
	return "has not returned"
}

// String returns the last steps of the last runs.
func (d *diary) String() string {
	var text strings.Builder
	for _, r := range d.order[max(len(d.order)-diaryRunsMax, 0):] {
		fmt.Fprintln(&text, r.name, r.state)
		for _, line := range r.lines[max(len(r.lines)-diaryLinesMax, 0):] {
			fmt.Fprintf(&text, "  %s: %s\n", line.name, line.result)
		}
	}
	return text.String()
}

// observed is the program of Once. It writes its steps and its log into a diary, and has its runs replayed.
type observed struct {
	program.Program
	own     *service.Program // the part that has the workflows. The diary does not see its turns
	diary   *diary
	replays *replays
}

// Turn implements program.Program.
func (p observed) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	o := p.Program.Turn(program.WithLogger(ctx, p.diary.logger), t)
	if t.Mode == msg.ModeWorkflow {
		r := p.diary.runOf(t)
		r.add(t.Deliveries, o.Steps)
		r.state = stateAfter(o)
		p.replays.afterTurn(p.own, t, o)
	}
	return o
}

// Perform implements program.Program.
func (p observed) Perform(ctx context.Context, t *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	o := p.Program.Perform(program.WithLogger(ctx, p.diary.logger), t, heartbeat)
	r := p.diary.runs[msg.Holder{Workflow: t.Target, Run: t.Task.Run}]
	r.setResult(t.Task.Step, fmt.Sprintf("attempt %d: %s", t.Task.Attempt, resultText(o.Output, o.Err)))
	return o
}

// Close implements io.Closer. It removes the workflows that the program keeps in memory.
func (p observed) Close() error {
	if keeps, ok := p.Program.(io.Closer); ok {
		return keeps.Close()
	}
	return nil
}
