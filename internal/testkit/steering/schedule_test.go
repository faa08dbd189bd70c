//go:build integration

package steering

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: ScheduleStatus never passes a wrong input for the stored one, RunScheduleIfIdle decides in the schedule's turn, and
// a rule that looks like "the first Monday" is refused.

// boxCodec puts JSON behind a prefix, and encodes an empty job as no bytes.
type boxCodec struct{}

func (boxCodec) ContentType() string { return "application/x-box" }

func (boxCodec) Marshal(v any) ([]byte, error) {
	text, err := json.Marshal(v)
	if string(text) == `{"Connector":""}` {
		return nil, nil
	}
	return append([]byte("box"), text...), err
}

func (boxCodec) Unmarshal(b []byte, v any) error {
	if len(b) == 0 {
		return nil
	}
	return json.Unmarshal(bytes.TrimPrefix(b, []byte("box")), v)
}

// upload has the members with which an answer shows the bytes of a codec.
type upload struct {
	ContentType string `json:"content_type"`
	Base64      []byte `json:"base64"`
}

func idle[In any](*holdfast.WorkflowContext, In) (int, error) { return 0, nil }

// wantInput reads the schedule "s" with a declaration that may differ from the server's. Want is nil for an error.
func wantInput[In any](t *testing.T, c *holdfast.ClientContext, name string, want *In, opts ...holdfast.HandleOption) {
	t.Helper()
	got, err := holdfast.NewWorkflow[In, int](name, opts...).ScheduleStatus(c, "s")

	switch {
	case got.Plan.When == nil || len(got.Times) == 0:
		t.Errorf("%s as %T: got %+v, %v, want the plan and the times in any case", name, got.Input, got, err)
	case want == nil && (!errors.Is(err, holdfast.ErrInvalidArgument) || !reflect.ValueOf(got.Input).IsZero()):
		t.Errorf("%s as %T: got %+v, %v, want no input and an error", name, got.Input, got.Input, err)
	case want != nil && (err != nil || !reflect.DeepEqual(got.Input, *want)):
		t.Errorf("%s as %T: got %+v, %v, want %+v", name, got.Input, got.Input, err, *want)
	}
}

func TestStatusHasTheStoredInputOrAnError(t *testing.T) {
	t.Parallel()
	codec := holdfast.WithCodec(boxCodec{})
	plain := holdfast.NewWorkflow[job, int]("plain")
	boxed := holdfast.NewWorkflow[job, int]("boxed", codec)
	empty := holdfast.NewWorkflow[job, int]("empty", codec)
	both := holdfast.NewWorkflow[job, int]("both", codec)
	uploads := holdfast.NewWorkflow[upload, int]("uploads")
	void := holdfast.NewWorkflow[holdfast.Void, int]("void")
	n := serve(t, holdfast.NewApp("inputs", plain.Handle(idle[job]), boxed.Handle(idle[job]), empty.Handle(idle[job]), both.Handle(idle[job]),
		uploads.Handle(idle[upload]), void.Handle(idle[holdfast.Void])), server.Config{})

	own := n.Client().With(bounded(t))
	rule := holdfast.Every(1000 * time.Hour)
	acme := job{Connector: "acme"}
	file := upload{ContentType: "image/png", Base64: []byte("pixels")}
	must(t, errors.Join(plain.PutSchedule(own, "s", rule, acme), boxed.PutSchedule(own, "s", rule, acme), empty.PutSchedule(own, "s", rule, job{}),
		holdfast.NewWorkflow[job, int]("both").PutSchedule(own, "s", rule, acme), // as JSON, as the command does
		uploads.PutSchedule(own, "s", rule, file), void.PutSchedule(own, "s", rule, holdfast.None)))

	type renamed struct{ Source string }
	type wider struct{ Connector, Region string }
	for _, c := range []*holdfast.ClientContext{own, holdfast.Dial(n.Addr()).With(bounded(t))} {
		wantInput(t, c, "plain", &acme)
		wantInput(t, c, "plain", &wider{Connector: "acme"})
		wantInput(t, c, "plain", &renamed{}, holdfast.Drops("Connector"))
		wantInput(t, c, "boxed", &acme, codec)
		wantInput(t, c, "empty", &job{}, codec)
		wantInput(t, c, "both", &acme, codec)
		wantInput(t, c, "uploads", &file)
		wantInput(t, c, "void", &holdfast.None)

		wantInput[int](t, c, "plain", nil)
		wantInput[renamed](t, c, "plain", nil)
		wantInput[job](t, c, "boxed", nil)
		wantInput[int](t, c, "boxed", nil, codec)
		wantInput[job](t, c, "void", nil)
	}
}

func TestOneOfManyConcurrentCallersStartsTheRun(t *testing.T) {
	t.Parallel()
	s := newScript(serve(t, newWitness().app(), server.Config{}).Client().With(bounded(t)), "race")
	id := s.put("", holdfast.WaitOverlap)

	var accepted, refused atomic.Int64
	var callers sync.WaitGroup
	for range 32 {
		callers.Go(func() {
			if err := syncJob.RunScheduleIfIdle(s.c, id); err == nil {
				accepted.Add(1)
			} else if errors.Is(err, holdfast.ErrConflict) {
				refused.Add(1)
			}
		})
	}
	callers.Wait()
	s.drain(id)

	if accepted.Load() != 1 || refused.Load() != 31 || s.text.String() != "runs: 1\n" {
		t.Errorf("got %d accepted, %d conflicts and %s, want 1, 31 and one run", accepted.Load(), refused.Load(), &s.text)
	}
}

func TestRequestsIfIdleStartOneRunThroughFaults(t *testing.T) {
	t.Parallel()
	holdfasttest.Run(t, holdfast.NewApp("faults", syncJob.Handle(func(ctx *holdfast.WorkflowContext, _ job) (holdfast.Void, error) {
		return holdfast.None, ctx.Sleep(24 * time.Hour)
	})), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			s := newScript(w.UntilAnswered(c), "s")
			id := s.put("", holdfast.SkipOverlap)
			codes := fmt.Sprint(s.fiveTimes(syncJob.RunScheduleIfIdle, id))
			w.Sleep(c, time.Hour)

			runs, err := collect(syncJob.FindRuns(s.c, holdfast.RunFilter{}))
			s.expect(syncJob.DeleteSchedule(s.c, id))
			if codes != "[ok conflict conflict conflict conflict]" || len(runs) != 1 || err != nil || s.text.Len() > 0 {
				w.Fatalf("got %s and the runs %v, %v, want one run: %s", codes, runs, err, &s.text)
			}
		})
	}, holdfasttest.AllFaults(), holdfasttest.Seeds(20))
}

func TestWeekWithAWeekdayIsRefused(t *testing.T) {
	t.Parallel()
	report := holdfast.NewWorkflow[int, int]("report")
	n := serve(t, holdfast.NewApp("rules", report.Handle(idle[int])), server.Config{})
	c := n.Client().With(bounded(t))

	for rule, meant := range map[string]string{
		"0 9 1-7 * MON": "MON#1", "0 9 1,2,3,4,5,6,7 * 1": "MON#1", "CRON_TZ=Asia/Tokyo 0 9 8-14 * tue": "TUE#2", "0 9 15-21 1,7 7": "SUN#3",
		"0 9 22-28 * THU": "THU#4", "0 9 25-31 * FRI": "FRI#L", "0 9 1-7,15-21 * SAT": "SAT#1", "0 9 1-7 * WED#1": "WED#1",
		"0 0 1,15 * MON": "", "0 9 * * MON#1": "", "0 9 1-7 * *": "", "0 9 1-6,L * MON": "", "0 9 1-7 * */7": "", "0 9 1-14/2 * MON": "", "@weekly": "",
	} {
		declared := holdfast.NewApp("rules", report.Handle(idle[int]).Schedule("a", holdfast.Cron(rule), 0)).Validate()
		put := report.PutSchedule(c, rule, holdfast.Cron(rule), 0)
		_, described := n.Client().Conn().Invoke(c, client.Request{Operation: client.DescribeSchedule, Kind: "report", Key: rule})

		if meant == "" {
			must(t, errors.Join(declared, put, described))
			continue
		}
		if declared == nil || !strings.Contains(declared.Error(), meant) {
			t.Errorf("%s: Validate got %v, want an error with %s", rule, declared, meant)
		}
		if !errors.Is(put, holdfast.ErrInvalidArgument) || !strings.Contains(put.Error(), meant) || described == nil {
			t.Errorf("%s: got %v and then %v, want a refusal with %s and no schedule", rule, put, described, meant)
		}
	}
}
