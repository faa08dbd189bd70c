package workflow_test

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
	"github.com/holdfast-io/holdfast/internal/program/workflow/workflowtest"
)

// Goal: steps are compared by the values of their inputs, and an accepted difference lets a run go
// on. Method: one version records each kind of step, and another executes the journal.

type order struct {
	Item, Note string
	Cents      int
	Counts     map[string]int
}

type newOrder struct {
	Item, Note, Coupon string
	Cents              int
	Counts             map[string]int
}

type gobs struct{}

func (gobs) ContentType() string { return "application/x-gob" }
func (gobs) Marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(v)
	return b.Bytes(), err
}
func (gobs) Unmarshal(b []byte, v any) error { return gob.NewDecoder(bytes.NewReader(b)).Decode(v) }

// steps has a function for each kind of step with an input.
var steps = map[string]func(*workflow.Context, msg.Payload){
	"call": func(x *workflow.Context, in msg.Payload) {
		x.Call(msg.Outgoing{Target: msg.Ref{Kind: "entity", Key: "e"}, Handler: "do", Payload: in})
	},
	"send": func(x *workflow.Context, in msg.Payload) {
		x.Send(msg.Outgoing{Target: msg.Ref{Kind: "entity", Key: "e"}, Handler: "do", Payload: in})
	},
	"event": func(x *workflow.Context, in msg.Payload) {
		x.Raise(msg.Outgoing{Kind: msg.MessageEventPrepare, Handler: "sold", Payload: in}, nil)
	},
	"activity": func(x *workflow.Context, in msg.Payload) { x.Activity("upper", in, &workflow.Options{}) },
	"sent activity": func(x *workflow.Context, in msg.Payload) {
		x.SendActivity("upper", in, func(msg.Time) (msg.Task, error) { return msg.Task{Activity: "upper", Input: in}, nil })
	},
	"local": func(x *workflow.Context, in msg.Payload) { x.Local("upper", in, &workflow.Options{}, upper) },
}

// passing returns a program whose workflow passes a value to a step, and waits for a signal.
func passing(t *testing.T, step string, v any, codec shape.Codec) *served {
	form := shape.New(reflect.TypeOf(v), codec, false, func(reflect.Type) (reflect.Type, bool, bool) { return nil, false, false })
	pointer := reflect.New(form.Value)
	pointer.Elem().Set(reflect.ValueOf(v))
	input, err := form.Encode(pointer.Interface())
	if err != nil {
		t.Fatal(err)
	}
	s := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		steps[step](x, input)
		return get(x, x.Receive("go")), nil
	})
	typ := shape.NewInput(step, &form)
	s.forget(workflow.Config{InputType: func(workflow.Receiver) workflow.InputType { return typ }})
	return s
}

func recorded(s *served) (*workflowtest.Engine, *workflowtest.Instance) {
	e := s.engine()
	i := e.Start("w", "1", "")
	e.Run()
	return e, i
}

// accept deploys a program, and accepts the differences of a run, which must have the parts of a text.
func accept(t *testing.T, e *workflowtest.Engine, i *workflowtest.Instance, next *served, want ...string) {
	t.Helper()
	e.Program = next
	o := e.Query(i, msg.HandlerAccept, "")
	for _, part := range want {
		if !strings.Contains(o.Fault, part) || !o.Unfit || o.Accept == nil {
			t.Fatalf("got %q, acceptable %v; want an acceptable difference with %q", o.Fault, o.Accept != nil, part)
		}
	}
	i.Header.Begin, i.Arrived = []msg.Delivery{*o.Accept}, append([]msg.Delivery{*o.Accept}, i.Arrived...)
	e.Run()
	i.Header.Begin = nil
	if err := e.Check(i, next); err != nil || i.Parked != "" {
		t.Fatalf("after the acceptance: %v, %v", i, err)
	}
}

func TestInputsAreComparedByValue(t *testing.T) {
	for step := range steps {
		for size, note := range map[string]string{"small": "", "large": strings.Repeat("n", 5000), "just small": strings.Repeat("n", 970),
			"medium": strings.Repeat("n", 2000), "just medium": strings.Repeat("n", 4040)} {
			t.Run(step+", "+size, func(t *testing.T) {
				e, i := recorded(passing(t, step, order{Item: "tea", Note: note, Counts: map[string]int{}}, nil))
				same := newOrder{Item: "tea", Note: note, Counts: map[string]int{}}
				if err := e.Check(i, passing(t, step, same, nil)); err != nil {
					t.Errorf("with a new field: %v", err)
				}
				other := same
				other.Coupon, other.Counts = "X", map[string]int{"a": 0}
				accept(t, e, i, passing(t, step, other, nil), `Counts["a"] was missing and is now 0`, "it also differs in Coupon of")
				other.Cents = 5
				accept(t, e, i, passing(t, step, other, nil), "Cents was 0 and is now 5")
				e.Signal(i, "go", "done")
				e.Run()
				ended(t, i, "done")
			})
		}
	}
}

func TestOnlyEarlyStepsOfTheNewFormatKeepMediumInputsWhole(t *testing.T) {
	input := `"` + strings.Repeat("n", 2000) + `"`
	sending := func(key string) *served {
		return serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
			for range 65 {
				x.Send(msg.Outgoing{Target: msg.Ref{Kind: "entity", Key: "e"}, Handler: "do", Payload: text(input), Identity: msg.Identity{IdempotencyKey: key}})
			}
			return get(x, x.Receive("go")), nil
		})
	}
	for seedless, wholeSteps := range map[bool]int{false: 64, true: 0} {
		e := sending("k").engine()
		e.Seedless = seedless
		i := e.Start("w", "1", "")
		e.Run()
		entry, err := msg.DecodeEntry(i.Journal[0])
		if err != nil || len(entry.Steps) != 65 {
			t.Fatalf("got %d steps, %v", len(entry.Steps), err)
		}
		for n, step := range entry.Steps {
			if whole := string(step.Input.Body) == input; whole != (n < wholeSteps) || step.ValueHash.IsZero() != whole {
				t.Errorf("seedless %v, step %d: got the input %.40s and the value hash %x", seedless, n+1, step.Input.Body, step.ValueHash)
			}
		}
		e.Program = sending("other")
		if o := e.Query(i, msg.HandlerAccept, ""); !strings.Contains(o.Fault, "or other option") || strings.Contains(o.Fault, "also differs") {
			t.Errorf("seedless %v: got %q, want only a difference in an option", seedless, o.Fault)
		}
	}
}

func TestInputsOfACodecAreComparedByValue(t *testing.T) {
	e, i := recorded(passing(t, "activity", order{Item: "tea"}, gobs{}))
	if err := e.Check(i, passing(t, "activity", newOrder{Item: "tea"}, gobs{})); err != nil {
		t.Errorf("with a new field: %v", err)
	}
	accept(t, e, i, passing(t, "activity", newOrder{Item: "rum"}, gobs{}), `Item was "tea" and is now "rum"`)
}

// withoutInputs changes a journal to one of a version whose steps kept no input, and hashed its bytes.
func withoutInputs(t *testing.T, i *workflowtest.Instance, v any) {
	entry, err := msg.DecodeEntry(i.Journal[0])
	body, _ := json.Marshal(v)
	if err != nil || len(body) < 128 || len(body) >= 1<<14 {
		t.Fatalf("%v, or the length of %s has not two bytes", err, body)
	}
	parts := append([]byte{byte(msg.StepActivity), 5, 'u', 'p', 'p', 'e', 'r', 0, byte(len(body)) | 0x80, byte(len(body) >> 7)}, body...)
	entry.Steps[0] = msg.Step{Kind: msg.StepActivity, Name: "upper", Hash: msg.FingerprintOf(parts)}
	i.Journal[0] = msg.AppendEntry(nil, &entry)
}

func TestStepsWithOnlyAHashSurviveNewAndMovedFields(t *testing.T) {
	type moved struct {
		Counts     map[string]int
		Coupon     string
		Cents      int
		Note, Item string
	}
	for _, note := range []string{strings.Repeat("n", 200), strings.Repeat("n", 5000)} {
		old := order{Item: "tea", Note: note}
		e, i := recorded(passing(t, "activity", old, nil))
		withoutInputs(t, i, old)
		for _, same := range []any{old, newOrder{Item: "tea", Note: note}, moved{Item: "tea", Note: note}} {
			if err := e.Check(i, passing(t, "activity", same, nil)); err != nil {
				t.Errorf("%T: %v", same, err)
			}
		}
		accept(t, e, i, passing(t, "activity", newOrder{Item: "tea", Note: note, Coupon: "X"}, nil), `"Coupon":"X"`, "only a hash")
	}
}

func TestOtherDifferencesCanBeAccepted(t *testing.T) {
	waits := func(x *workflow.Context, d time.Duration, key string) string {
		x.Send(msg.Outgoing{Target: msg.Ref{Kind: "entity", Key: "e"}, Handler: "do", Identity: msg.Identity{IdempotencyKey: key}})
		in(x, d)
		return get(x, x.Receive("go"))
	}
	for name, c := range map[string]struct {
		code         function
		want, result string
	}{
		"the time of a timer": {func(x *workflow.Context, _ string) (string, *msg.Error) { return waits(x, 2*time.Hour, "k"), nil },
			"its time was 2001-09-09T02:46:40Z and is now 2001-09-09T03:46:40Z", "done"},
		"an option": {func(x *workflow.Context, _ string) (string, *msg.Error) { return waits(x, time.Hour, "other"), nil },
			"or other option", "done"},
		"an earlier end": {func(x *workflow.Context, _ string) (string, *msg.Error) {
			x.Send(msg.Outgoing{Target: msg.Ref{Kind: "entity", Key: "e"}, Handler: "do", Identity: msg.Identity{IdempotencyKey: "k"}})
			in(x, time.Hour)
			return "early", nil
		}, "but the code now ends", "early"},
		"a step before the wait": {func(x *workflow.Context, _ string) (string, *msg.Error) {
			x.Send(msg.Outgoing{Target: msg.Ref{Kind: "entity", Key: "e"}, Handler: "do", Identity: msg.Identity{IdempotencyKey: "k"}})
			in(x, time.Hour)
			return get(x, activity(x, "new ")) + get(x, x.Receive("go")), nil
		}, "the run waited before step", "NEW done"},
	} {
		t.Run(name, func(t *testing.T) {
			e, i := recorded(serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) { return waits(x, time.Hour, "k"), nil }))
			accept(t, e, i, serve(t, c.code), c.want)
			e.Signal(i, "go", "done")
			e.Run()
			ended(t, i, c.result)
		})
	}
}

func TestADifferenceBeforeAnotherStepCannotBeAccepted(t *testing.T) {
	_, e, i := history(t, before)
	e.Program = serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) { return get(x, call(x, "other")), nil })
	if o := e.Query(i, msg.HandlerAccept, ""); !o.Unfit || o.Accept != nil || !strings.Contains(o.Fault, "it also differs in step 2, activity upper") {
		t.Errorf("got %q, acceptable %v", o.Fault, o.Accept != nil)
	}
}

func TestTimeOfAnActivityCountsFromTheAcceptance(t *testing.T) {
	options := &workflow.Options{Within: time.Hour}
	for name, start := range map[string]func(*workflow.Context){
		"awaited": func(x *workflow.Context) { x.Activity("upper", text("new"), options) },
		"sent": func(x *workflow.Context) {
			x.SendActivity("upper", text("new"), func(now msg.Time) (msg.Task, error) { return options.Task("upper", text("new"), now), nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			wait := func(x *workflow.Context, _ string) (string, *msg.Error) { return get(x, x.Receive("go")), nil }
			e, i := recorded(serve(t, wait))
			var deadline msg.Time
			e.Now, e.Performed = e.Now.Add(48*time.Hour), func(task *msg.Task) { deadline = task.Deadline }
			accept(t, e, i, serve(t, func(x *workflow.Context, input string) (string, *msg.Error) {
				start(x)
				return wait(x, input)
			}), "without waiting")
			if want := e.Now.Add(time.Hour); deadline != want {
				t.Errorf("got the deadline %v, want %v", deadline.Std(), want.Std())
			}
		})
	}
}

func TestAnInputMatchesUnderTheNamesOfEachReleaseOfGo(t *testing.T) {
	type reading struct {
		Heat int `json:"°C"` //nolint:staticcheck // the name is unusual on purpose
		Note string
	}
	for _, note := range []string{"", strings.Repeat("n", 5000)} {
		for _, name := range []string{"Heat", "°C"} {
			for step := range steps {
				e, i := recorded(passing(t, step, json.RawMessage(`{"`+name+`":21,"Note":"`+note+`"}`), nil))
				if err := e.Check(i, passing(t, step, reading{21, note}, nil)); err != nil {
					t.Errorf("%s, recorded as %s: %v", step, name, err)
				}
				if e.Check(i, passing(t, step, reading{22, note}, nil)) == nil {
					t.Errorf("%s, recorded as %s: got no mismatch for another value", step, name)
				}
			}
		}
	}
}
