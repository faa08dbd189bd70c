package queue

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Goal: what the model leaves open: shares, the size of turns, and the answers to operators. Method: stepped queues.

func TestNumbersSortAsTheirTexts(t *testing.T) {
	numbers := []int64{math.MinInt64, -4097, -4096, -65, -64, -2, -1, 0, 1, 63, 64, 4095, 4096, math.MaxInt64}
	for i, n := range numbers {
		if got, rest := cutNumber(number(n) + "rest"); got != n || rest != "rest" || i > 0 && number(numbers[i-1])+"\x7f" >= number(n) {
			t.Errorf("%d: got %d and %q from %q, after %q", n, got, rest, number(n), number(numbers[max(i-1, 0)]))
		}
	}
}

func patch(text string) *answer.QueueLimits {
	p := new(answer.QueueLimits)
	if err := json.Unmarshal([]byte(text), p); err != nil {
		panic(err)
	}
	return p
}

func TestKeysShareByWeight(t *testing.T) {
	for name, c := range map[string]struct {
		perKey Limits
		urgent string // a key that asks with a higher priority after each grant
	}{
		"alone":                   {},
		"held by their own limit": {perKey: Limits{Concurrency: 1}},
		"beside urgent tickets":   {urgent: "other"},
		"with own urgent tickets": {urgent: "light"},
	} {
		r, keys, got := newRig(Options{Total: Limits{Concurrency: 1}, PerKey: c.perKey}), map[string]string{}, map[string]int{}
		r.do(HandlerSet, Request{Key: new("heavy"), Limits: patch(`{"weight":5}`)})
		for _, key := range []string{"light", "heavy", "plain"} {
			for range 120 {
				keys[r.ask(msg.Note{Key: key})] = key
			}
		}
		for r.next(); got["light"]+got["heavy"]+got["plain"] < 140; {
			key := keys[r.granted[0]]
			if got[key]++; c.urgent != "" && key != "" {
				r.ask(msg.Note{Key: c.urgent, Priority: 1})
			}
			r.next()
		}
		if got["heavy"] < 98 || got["heavy"] > 102 || got["light"] < 19 || got["plain"] < 19 {
			t.Errorf("%s: got the grants %v, want 100 for heavy and 20 for the others", name, got)
		}
	}
}

func TestTurnsAreBoundedWithManyKeys(t *testing.T) {
	const keys = 10 * workMax
	r := newRig(Options{PerKey: Limits{Concurrency: 1}})
	r.do(HandlerPause, Request{})
	for i := range 2 * keys {
		r.ask(msg.Note{Key: fmt.Sprint(i % keys)})
	}
	for i, change := range []func(){
		func() { r.do(HandlerResume, Request{}) },
		func() { r.do(HandlerSet, Request{Default: true, Limits: patch(`{"concurrency":2}`)}) },
	} {
		if change(); len(r.last.Changes) > 7*workMax {
			t.Errorf("change %d: got a turn with %d changes, want a part of the work", i, len(r.last.Changes))
		}
		if r.pass(0); len(r.granted) != (i+1)*keys {
			t.Errorf("change %d: got %d grants, want %d", i, len(r.granted), (i+1)*keys)
		}
	}
}

func TestTicketThatNeedNotWaitWritesOnlyItsPermitAndKey(t *testing.T) {
	r := newRig(Options{Total: Limits{Concurrency: 5}})
	r.ask(msg.Note{Key: "a"})
	if r.ask(msg.Note{Key: "b"}); len(r.last.Changes) != 2 || len(r.last.Remind) > 0 {
		t.Errorf("got the changes %+v and the reminders %+v, want two changes", r.last.Changes, r.last.Remind)
	}
}

func TestRemovedQueueKeepsItsLimitsUntilItIsEmpty(t *testing.T) {
	r := newRig(Options{Total: Limits{Concurrency: 1}})
	r.ask(msg.Note{})
	r.program = New(nil)
	r.ask(msg.Note{})
	if a, _ := operate[answer.Queue](r, HandlerStatus, Request{}); !a.Removed || a.Running != 1 || a.Waiting != 1 {
		t.Errorf("got %+v, want a removed queue with one permit and one ticket", a)
	}
	r.next()
	r.next()
	if _, err := operate[answer.Queue](r, HandlerPause, Request{}); err == nil || err.Code != msg.CodeNotFound {
		t.Errorf("got %v for an empty queue, want not_found", err)
	}
	r.ask(msg.Note{Again: true})
	if r.ask(msg.Note{Again: true}); len(r.granted) != 1 {
		t.Errorf("got %d permits for two retries, want 1", len(r.granted))
	}
}

func TestQueueWithoutKnownLimitsHoldsItsTickets(t *testing.T) {
	newer := New(map[string]Options{"q": {PerKey: Limits{Concurrency: 2}}})
	for name, c := range map[string]struct {
		end  func(*rig)
		want int
	}{
		"a node with the queue starts":   {func(r *rig) { r.turn(handlerKeep, msg.Ref{}, newer.Describe().Startup[0].Payload) }, 2},
		"a node with the queue gets it":  {func(r *rig) { r.program = newer; r.turn(handlerKeep, msg.Ref{}, msg.Payload{}) }, 2},
		"it is resumed after a rollback": {func(r *rig) { r.do(HandlerResume, Request{}) }, 3},
		"it is limited, and then resumed": {func(r *rig) {
			r.do(HandlerSet, Request{Limits: patch(`{"concurrency":1}`)})
			r.do(HandlerResume, Request{})
		}, 1},
	} {
		r := newRig(Options{})
		r.program = New(nil)
		for range 3 {
			r.ask(msg.Note{})
		}
		if a, _ := operate[answer.Queue](r, HandlerStatus, Request{}); a.Waiting != 3 || a.Why != whyUndeclared {
			t.Errorf("%s: got %+v, want three tickets that wait for the limits", name, a)
		}
		if c.end(r); len(r.granted) != c.want {
			t.Errorf("%s: got %d permits, want %d", name, len(r.granted), c.want)
		}
	}
}

// answersTo returns what a queue answers at once to some tickets of one key.
func answersTo(r *rig, key string, tickets int) string {
	var answers []string
	r.receive = func(_, handler string, _ *msg.Note) { answers = append(answers, handler) }
	for range tickets {
		r.ask(msg.Note{Key: key})
	}
	return strings.Join(answers, " ")
}

func TestExpiredStartsDelayNoGrant(t *testing.T) {
	const starts = 12 * workMax
	for _, rate := range []int{starts, 1_000_000} {
		for _, o := range []Options{
			{Total: Limits{Rate: rate, Per: time.Hour}, PerKey: Limits{Backlog: 1}},
			{Total: Limits{Backlog: 1}, PerKey: Limits{Rate: rate, Per: time.Hour}},
		} {
			r := newRig(o)
			for range starts {
				r.ask(msg.Note{Key: "a"})
				r.next()
			}
			r.now = r.now.Add(2 * time.Hour)
			if got := answersTo(r, "a", 2); got != "grant grant" {
				t.Errorf("%+v: got %q, want two grants", o, got)
			}
		}
	}
}

func TestSweepRefusesOnlyTicketsThatLimitsWouldHold(t *testing.T) {
	for _, total := range []Limits{{}, {Backlog: 1}} {
		r := newRig(Options{Total: total, PerKey: Limits{Concurrency: 1, Backlog: 1}})
		for i := range 12 * workMax {
			r.ask(msg.Note{Key: fmt.Sprint(i)})
		}
		r.program = New(map[string]Options{"q": {Total: total, PerKey: Limits{Concurrency: 2, Backlog: 1}}})
		if got := answersTo(r, "new", 3); got != "" {
			t.Errorf("%+v: got %q in the sweep, want that two permits and a backlog of one take three tickets", total, got)
		}
		if got := answersTo(r, "new", 1); got != "refuse" {
			t.Errorf("%+v: got %q for the fourth ticket, want a refusal", total, got)
		}
	}
}

func TestOverridesChangeOnlyTheGivenLimitsAndSurviveDeployments(t *testing.T) {
	r := newRig(Options{PerKey: Limits{Concurrency: 2, Rate: 10, Per: time.Second}})
	for _, step := range []struct{ patch, want string }{
		{`{"rate":3}`, `{"concurrency":2,"rate":3,"per":"1s"}`},
		{"deploy", `{"concurrency":7,"rate":3,"per":"1s"}`},
		{`{"per":"0"}`, "rate is 3 without per"},
		{`{"per":"soon"}`, "want a duration"},
		{`{"backlog":-1}`, "backlog is -1"},
		{`{"debounce_max":"1s"}`, "without a debounce"},
		{`{"rate":0,"concurrency":0,"weight":2}`, `{"weight":2}`},
		{`{"per":"1s"}`, "without a rate"},
		{"reset", `{"concurrency":7}`},
	} {
		handler, request := HandlerSet, Request{Key: new("acme")}
		if step.patch == "deploy" {
			handler, r.program = HandlerStatus, New(map[string]Options{"q": {PerKey: Limits{Concurrency: 7}}})
		} else if step.patch != "reset" {
			request.Limits = patch(step.patch)
		}
		a, err := operate[answer.Queue](r, handler, request)
		if got, _ := json.Marshal(a.QueueLimits); string(got) != step.want && (err == nil || !strings.Contains(err.Message, step.want)) {
			t.Errorf("%s: got %s and the error %v, want %s", step.patch, got, err, step.want)
		}
	}
}

func TestPlaceHasPositionAndReason(t *testing.T) {
	for want, o := range map[string]Options{
		whyConcurrency:    {Total: Limits{Concurrency: 1}},
		whyRate:           {Total: Limits{Rate: 1, Per: time.Hour}},
		whyKeyConcurrency: {Total: Limits{Concurrency: 1}, PerKey: Limits{Concurrency: 1}},
		whyKeyRate:        {PerKey: Limits{Rate: 1, Per: time.Hour}},
		whyDebounce:       {PerKey: Limits{Concurrency: 1, Debounce: time.Hour}},
	} {
		r := newRig(o)
		r.ask(msg.Note{Key: "k", Again: true})
		r.ask(msg.Note{Key: "k", Again: true, Priority: -1, Since: epoch - 5})
		id := r.ask(msg.Note{Key: "k"})
		r.ask(msg.Note{Key: "k", Again: true, Priority: 1})
		if got, _ := operate[answer.QueuePlace](r, HandlerPlace, Request{Ticket: id}); got != (answer.QueuePlace{Queue: "q", Key: "k", Position: 2, Why: want}) {
			t.Errorf("got %+v, want position 2 for %s", got, want)
		}
		for _, key := range []*string{nil, new("k")} {
			if got, _ := operate[answer.Queue](r, HandlerStatus, Request{Key: key}); !got.Oldest.Equal((epoch - 5).Std()) {
				t.Errorf("%s: got the oldest ticket %v, want that of the lowest priority", want, got.Oldest)
			}
		}
	}
}

func TestReadsAreBounded(t *testing.T) {
	r := newRig(Options{PerKey: Limits{Concurrency: 1}})
	var last string
	for i := range scanMax + 2 {
		r.ask(msg.Note{Key: fmt.Sprint(i)})
		last = r.ask(msg.Note{Key: "busy"})
	}
	if got, _ := operate[answer.QueuePlace](r, HandlerPlace, Request{Ticket: last}); got.Position != PositionMax || !got.Farther {
		t.Errorf("got %+v, want a position behind %d", got, PositionMax)
	}
	first, _ := operate[KeyPage](r, HandlerKeys, Request{Limit: 2})
	second, _ := operate[KeyPage](r, HandlerKeys, Request{Limit: 2, After: first.Next})
	if len(first.Keys) != 2 || first.Count != scanMax+3 || second.Next != "" || *second.Keys[0].Key != "busy" {
		t.Errorf("got the pages %+v and %+v, want the busy key first on the last", first, second)
	}
	var ids []string
	for request := (Request{Limit: 600}); ; {
		page, _ := operate[answer.PermitPage](r, HandlerPermits, request)
		for _, p := range page.Permits {
			ids = append(ids, p.ID)
		}
		if request.After = page.Next; page.Next == "" {
			break
		}
	}
	if !slices.Equal(ids, slices.Sorted(slices.Values(r.granted))) {
		t.Errorf("got %d permits, want the %d that were granted", len(ids), len(r.granted))
	}
}

// Does a grant cost more if many tickets wait? Each operation is a release with the next grant, and a new ticket.
func BenchmarkGrant(b *testing.B) {
	for _, size := range []struct{ tickets, keys int }{{100, 10}, {1_000_000, 100_000}} {
		b.Run(fmt.Sprintf("tickets=%d", size.tickets), func(b *testing.B) {
			r, asked := newRig(Options{Total: Limits{Concurrency: 10}, PerKey: Limits{Concurrency: 2}}), 0
			ask := func() {
				asked++
				r.now++
				r.ask(msg.Note{Key: fmt.Sprint("tenant-", asked%size.keys), Activity: "deliver"})
			}
			for range size.tickets {
				ask()
			}
			b.ReportAllocs()
			for b.Loop() {
				r.next()
				ask()
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "grants/s")
		})
	}
}
