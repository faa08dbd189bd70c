package feed

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/post"
)

// stepper is the engine of one key, and the receiver of its endpoints.
type stepper struct {
	msg.Fields
	t         *testing.T
	program   *Program
	now       msg.Time
	state     msg.Snapshot
	rows      map[string]map[string][]byte
	reminders map[string]msg.Reminder
	tasks     []msg.Task
	logged    []string
	turns     int
	missed    uint64

	status     int
	retryAfter string
	during     func() // runs in the next post
	posts, ids []string
}

func newStepper(t *testing.T, f Feed) *stepper {
	s := &stepper{t: t, now: 1e18, rows: map[string]map[string][]byte{fieldEntries: {}, fieldEndpoints: {}}, reminders: map[string]msg.Reminder{}}
	s.start(f, 0)
	return s
}

func (s *stepper) start(f Feed, restored msg.Time) {
	f.Name, f.Keep, f.For = "f", cmp.Or(f.Keep, 5000), cmp.Or(f.For, 1000*time.Hour)
	s.program = New([]Feed{f})
	s.program.Configure(Config{Sender: post.New(post.Config{Prefixes: post.Prefixes{"http://a", "http://b"}, Transport: s}), Restored: restored,
		Count: func(_ string, c Counter, n uint64) { s.missed += map[Counter]uint64{Missed: n}[c] }})
}

func (s *stepper) Entry(field, key string) ([]byte, bool) {
	value, found := s.rows[field][key]
	return value, found
}

func (s *stepper) Entries(field string, yield func(string, []byte) bool) {
	for _, key := range slices.Sorted(maps.Keys(s.rows[field])) {
		yield(key, s.rows[field][key])
	}
}

func (s *stepper) RoundTrip(r *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(r.Body)
	s.posts, s.ids = append(s.posts, r.URL.Host+string(body)), append(s.ids, r.Header.Get("Webhook-Id"))
	response := &http.Response{StatusCode: cmp.Or(s.status, 200), Header: http.Header{"Retry-After": {s.retryAfter}}, Body: http.NoBody}
	if during := s.during; during != nil {
		s.during = nil
		during()
	}
	return response, nil
}

func (s *stepper) do(handler, input string) *msg.Outcome {
	return s.take(&msg.Message{Handler: handler, Payload: msg.Payload{Body: []byte(input)}})
}

func (s *stepper) take(m *msg.Message) *msg.Outcome {
	m.Target, s.state.Fields, s.turns = Ref("f", "k"), s, s.turns+1
	o := s.program.Turn(s.t.Context(), &msg.Turn{Message: m, State: s.state, Now: s.now})
	switch {
	case o.Fault != "":
		s.t.Fatal(o.Fault)
	case o.Err != nil:
		return o
	case o.Delete:
		s.state = msg.Snapshot{}
		clear(s.rows[fieldEntries])
		clear(s.rows[fieldEndpoints])
		clear(s.rows[fieldParts])
		clear(s.reminders)
	case o.Root != nil:
		s.state.Exists, s.state.Root = true, *o.Root
	}
	s.apply(o.Changes)
	for _, r := range o.Remind {
		s.reminders[r.Name] = r
	}
	s.tasks = append(s.tasks, o.Tasks...)
	for _, u := range o.Unheard {
		s.logged = append(s.logged, u.Reason)
	}
	return o
}

func (s *stepper) apply(changes []msg.Change) {
	for _, c := range changes {
		if c.Kind == msg.ChangeRoot {
			s.state.Root = msg.Payload{ContentType: c.ContentType, Body: c.Value}
			continue
		}
		if s.rows[c.Field][c.Key] = c.Value; c.Kind == msg.ChangeRemove {
			delete(s.rows[c.Field], c.Key)
		}
	}
}

// pass runs the tasks, and the reminders that are due within a time.
func (s *stepper) pass(d time.Duration) {
	for end := s.now.Add(d); ; {
		for len(s.tasks) > 0 {
			run := &msg.TaskRun{Target: Ref("f", "k"), Task: s.tasks[0]}
			s.tasks = s.tasks[1:]
			s.do(run.Task.Handler, string(s.program.Perform(s.t.Context(), run, nil).Output.Body))
		}
		due := slices.SortedFunc(maps.Values(s.reminders), func(a, b msg.Reminder) int { return cmp.Compare(a.Due, b.Due) })
		if len(due) == 0 || due[0].Due > end {
			s.now = end
			return
		}
		s.now = due[0].Due
		delete(s.reminders, due[0].Name)
		s.do(due[0].Handler, string(due[0].Payload.Body))
	}
}

func (s *stepper) add(from, to int) {
	for n := from; n <= to; n++ {
		s.do(HandlerAppend, fmt.Sprint(n))
	}
}

func outputOf[T any](o *msg.Outcome) (v T) {
	json.Unmarshal(o.Output.Body, &v)
	return v
}

func (s *stepper) show() answer.FeedKey { return outputOf[answer.FeedKey](s.do(HandlerShow, "")) }

func (s *stepper) want(name string, got, want any) {
	s.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.t.Fatalf("%s: got %v, want %v", name, got, want)
	}
}

func TestKeyAgreesWithAModel(t *testing.T) {
	const keep, age = 8, time.Hour
	random, s := rand.New(rand.NewPCG(1, 2)), newStepper(t, Feed{Keep: keep, For: age})
	var kept []Entry
	trimmed, known, stored := "0", []string{"0"}, map[string]msg.Time{}
	for step := range 5000 {
		switch choice := random.IntN(50); {
		case choice == 0:
			s.do(HandlerDelete, "")
			kept, trimmed = nil, "0"
		case choice < 12:
			s.pass(time.Duration(random.IntN(50)) * time.Minute)
		default:
			id := outputOf[Entry](s.do(HandlerAppend, fmt.Sprint(step))).ID
			kept, known, stored[id] = append(kept, Entry{id, fmt.Append(nil, step)}), append(known, id), s.now
		}
		for len(kept) > int(s.show().Entries) {
			s.want("the entry may go", len(kept) > keep || stored[kept[0].ID].Add(age) <= s.now, true)
			trimmed, kept = kept[0].ID, kept[1:]
		}
		bytes := 0
		for _, e := range kept {
			s.want("the entry may stay", len(kept) <= keep && stored[e.ID].Add(age+age/trimsMax) > s.now, true)
			bytes += len(e.Value)
		}
		s.want("rows and bytes", []any{len(s.rows[fieldEntries]), s.show().Bytes}, []any{len(kept), bytes})
		q := Query{After: known[max(0, len(known)-1-random.IntN(20))], Limit: 1 + random.IntN(keep)}
		from := 1 + slices.IndexFunc(kept, func(e Entry) bool { return e.ID == q.After })
		to, positions := min(from+q.Limit, len(kept)), append([]Entry{{ID: trimmed}}, kept...)
		s.want("page", outputOf[Page](s.do(HandlerRead, string(jsonOf(q)))),
			Page{Entries: kept[from:to], After: positions[from].ID, Next: positions[to].ID, Reset: positions[from].ID != q.After, More: to < len(kept)})
	}
}

func TestExpiredEntriesShareRecords(t *testing.T) {
	s := newStepper(t, Feed{For: 1000 * time.Minute})
	for n := range 1000 {
		s.add(n, n)
		s.pass(time.Minute)
	}
	s.pass(2000 * time.Minute)
	trims := s.turns - 1000
	s.want("trims, entries and reminders", []any{trims, s.show().Entries, len(s.reminders)}, []int{trimsMax, 0, 0})
}

func TestLoweredOptionsHideAtOnceAndTrimAtTheNextWrite(t *testing.T) {
	for _, lowered := range []Feed{{Keep: 1}, {For: time.Minute}} {
		s := newStepper(t, Feed{})
		s.add(1, 2500)
		s.pass(time.Hour)
		s.start(lowered, 0)
		page := outputOf[Page](s.do(HandlerRead, `{"after":"0"}`))
		s.want("entries and reset", []any{len(page.Entries), page.Reset}, []any{lowered.Keep, true})
		s.want("second reset", outputOf[Page](s.do(HandlerRead, `{"after":"`+page.After+`"}`)).Reset, false)
		s.want("changes", len(s.do(HandlerAppend, "0").Changes), 1+trimEntriesMax)
		s.pass(0)
		s.want("entries", s.show().Entries, 1)
	}
}

func TestBytesBoundAKeyAndAPage(t *testing.T) {
	s, value := newStepper(t, Feed{}), strings.Repeat("1", ValueBytesMax)
	for range 1030 {
		s.do(HandlerAppend, value)
	}
	s.want("bytes", s.show().Bytes, bytesKept)
	s.want("page", len(outputOf[Page](s.do(HandlerRead, "{}")).Entries), pageBytesMax/ValueBytesMax)
}
