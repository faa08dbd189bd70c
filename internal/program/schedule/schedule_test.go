package schedule

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Goal: the turns of a schedule start the right runs. Method: one schedule with its reminders, and no
// engine. Package world has the crashes.

// rig is the schedule "job/s". Times are of one day, as in "10:30".
type rig struct {
	*testing.T
	now       msg.Time
	root      []byte
	reminders map[string]msg.Reminder
	declared  *Declared
	refusal   *msg.Error
	calls     []msg.StepNumber
	log       []string // starts, cancellations and reports
	last      *msg.Outcome
}

func clock(text string) msg.Time {
	at, _ := time.Parse("2006-01-02 15:04", "2026-11-26 "+text)
	return msg.TimeOf(at)
}

func newRig(t *testing.T, body string) *rig {
	r := &rig{T: t, now: clock("10:30"), reminders: map[string]msg.Reminder{}}
	if body != "" {
		r.do(program.SchedulePut, body)
	}
	return r
}

func (r *rig) turn(m *msg.Message) *msg.Error {
	m.Target = msg.Ref{Kind: program.ScheduleKind, Key: "job/s"}
	o := Turn(&msg.Turn{Now: r.now, Message: m, State: msg.Snapshot{Root: msg.Payload{Body: r.root}}}, r.declared,
		func(string, msg.Payload) *msg.Error { return r.refusal })
	switch r.last = o; {
	case o.Fault != "":
		r.Fatal(o.Fault)
	case o.Err != nil:
		return o.Err
	case o.Delete:
		r.root, r.reminders = nil, map[string]msg.Reminder{}
	case o.Root != nil:
		r.root = o.Root.Body
	}
	for _, reminder := range o.Remind {
		r.reminders[reminder.Name] = reminder
	}
	for _, out := range o.Sends {
		text := out.Target.Key[len("s@2026-11-26T"):][:5]
		if out.Kind == msg.MessageCancel {
			text = "cancel " + text
		} else if out.Step > 0 {
			r.calls = append(r.calls, out.Step)
		}
		r.log = append(r.log, text)
	}
	for range o.Unheard {
		r.log = append(r.log, "report")
	}
	return nil
}

func (r *rig) try(handler, body string) *msg.Error {
	return r.turn(&msg.Message{Handler: handler, Payload: msg.Payload{Body: []byte(body)}})
}

func (r *rig) do(handler, body string) *rig {
	r.Helper()
	if err := r.try(handler, body); err != nil {
		r.Fatal(err)
	}
	return r
}

// until fires the reminders up to a time.
func (r *rig) until(text string) *rig {
	for end := clock(text); ; {
		next := msg.Reminder{Due: msg.Never}
		for _, name := range []string{reminderNext, reminderMore} {
			if reminder, ok := r.reminders[name]; ok && reminder.Due < next.Due {
				next = reminder
			}
		}
		if next.Due > end {
			r.now = end
			return r
		}
		r.now = max(r.now, next.Due)
		delete(r.reminders, next.Name)
		r.turn(&msg.Message{Handler: next.Handler, NotBefore: next.Due})
	}
}

// down lets time pass without turns.
func (r *rig) down(text string) *rig { r.now = clock(text); return r.until(text) }

// end lets the last run that was called reply.
func (r *rig) end(err *msg.Error) *rig {
	r.turn(&msg.Message{Handler: msg.HandlerReplied, Payload: msg.Payload{Body: fmt.Append(nil, r.calls[len(r.calls)-1])}, Err: err})
	return r
}

func backfillOf(from, until string) string {
	body, _ := json.Marshal(Backfill{From: clock(from), Until: clock(until)})
	return string(body)
}

// wants compares the log since the last call, and the numbers of waiting and skipped times.
func (r *rig) wants(log string, waiting, skipped int64) *rig {
	r.Helper()
	if got, s := strings.Join(r.log, ", "), r.shown(); got != log || s.Waiting != waiting || s.Skipped != skipped {
		r.Errorf("at %v: got %q, %d waiting, %d skipped; want %q, %d, %d", r.now.Std(), got, s.Waiting, s.Skipped, log, waiting, skipped)
	}
	r.log = nil
	return r
}

func hourly(members string) string { return `{"cron":"@hourly",` + members + `}` }

func TestOverlapPoliciesDecideAboutTimesDuringARun(t *testing.T) {
	during := func(policy string) *rig { return newRig(t, hourly(`"overlap":"`+policy+`"`)).until("13:10") }
	during(allow).wants("11:00, 12:00, 13:00", 0, 0)
	during(skip).wants("11:00", 0, 2).end(nil).until("14:00").wants("14:00", 0, 2)
	during(wait).wants("11:00", 2, 0).end(nil).wants("12:00", 1, 0).end(msg.Invalid("no")).wants("13:00", 0, 0)
	during(cancel).wants("11:00, cancel 11:00, cancel 11:00", 1, 1).end(nil).wants("13:00", 0, 1).until("14:00").wants("cancel 13:00", 1, 1)
	during(cancel).until("18:10").wants("11:00, cancel 11:00, cancel 11:00, cancel 11:00", 1, 6) // at 12:00, 13:00 and 15:00
}

func TestRunIfIdleAddsATimeOnlyIfItCanStartAtOnce(t *testing.T) {
	refuses := func(r *rig, code string) *rig {
		t.Helper()
		if err := r.try(program.ScheduleRunIfIdle, ""); err == nil || err.Code != code {
			t.Errorf("got %v, want %s", err, code)
		}
		return r
	}

	for _, policy := range []string{skip, wait, cancel} {
		r := newRig(t, hourly(`"overlap":"`+policy+`"`)).do(program.ScheduleRunIfIdle, "").wants("10:30", 0, 0)
		refuses(r.until("10:31"), msg.CodeConflict).wants("", 0, 0).end(nil).do(program.ScheduleRunIfIdle, "").wants("10:31", 0, 0)
	}
	refuses(newRig(t, hourly(`"overlap":"allow"`)), msg.CodeInvalidArgument).wants("", 0, 0)

	// A time that a full queue has refused waits, although no run is open.
	refuses(newRig(t, hourly(`"overlap":"wait"`)).until("11:00").refuse(), msg.CodeConflict).wants("11:00, report", 1, 0)

	// A time that a pause holds would not start before the new one.
	newRig(t, hourly(`"overlap":"wait"`)).until("12:10").do(program.SchedulePause, "").end(nil).
		do(program.ScheduleRunIfIdle, "").wants("11:00, 12:10", 1, 0)
}

// refuse lets a full queue refuse the last run that was called.
func (r *rig) refuse() *rig {
	r.turn(&msg.Message{Handler: msg.HandlerReplied, Sender: msg.Ref{Kind: msg.QueueKind, Key: "q"},
		Payload: msg.Payload{Body: fmt.Append(nil, r.calls[len(r.calls)-1])}, Err: msg.Errorf(msg.CodeResourceExhausted, "the queue is full")})
	return r
}

func (r *rig) shown() *answer.Schedule {
	state, _ := DecodeState(r.root)
	return state.Show("job/s")
}

func TestRefusedTimeWaitsAndStartsFirst(t *testing.T) {
	r := newRig(t, hourly(`"overlap":"wait"`)).until("12:00").refuse().wants("11:00, report", 2, 0)
	if s := r.shown(); s.LastError != "s@2026-11-26T11:00:00Z: resource_exhausted: the queue is full" || !strings.Contains(s.Problem, "queue is full") {
		t.Errorf("got the last error %q and the problem %q", s.LastError, s.Problem)
	}
	r.do(program.ScheduleResume, "").wants("", 2, 0).until("12:01").refuse().until("12:03").wants("11:00, 11:00", 1, 0).end(nil).wants("12:00", 0, 0)
	if s := r.refuse().wants("report", 1, 0).do(program.SchedulePut, `{"cron":"@hourly"}`).until("12:04").wants("12:00", 0, 0).shown(); s.Problem != "" {
		t.Errorf("got the problem %q after the start", s.Problem)
	}
}

func TestPausesAfterRefusalsGrowToTheirBound(t *testing.T) {
	r, pause := newRig(t, `{"after":"30m","overlap":"wait"}`).until("11:00"), time.Duration(0)
	for range 20 {
		retry := r.refuse().reminders[reminderMore].Due
		if pause = time.Duration(retry - r.now); pause < refusedPauseMin/2 || pause > refusedPauseMax {
			t.Fatalf("got a pause of %v", pause)
		}
		r.now = retry
		r.do(handlerMore, "")
	}
	if len(r.calls) != 21 || pause < refusedPauseMax/2 {
		t.Errorf("got %d starts and a last pause of %v", len(r.calls), pause)
	}
}

func TestPoliciesApplyToARefusedTime(t *testing.T) {
	at := func(policy, now string) *rig { return newRig(t, hourly(`"overlap":"`+policy+`"`)).until(now) }
	at(skip, "11:00").refuse().until("12:00").wants("11:00, report, 11:00", 0, 1)
	at(cancel, "12:00").refuse().until("12:01").wants("11:00, cancel 11:00, report, 12:00", 0, 1)
	at(cancel, "10:30").do(program.ScheduleRun, "").until("11:00").refuse().until("11:01").wants("10:30, report, 10:30", 1, 0)
	at(wait, "11:00").do(program.SchedulePause, "").refuse().until("11:30").wants("11:00, report", 1, 0).do(program.ScheduleResume, "").wants("11:00", 0, 0)
}

func TestRunThatFailsForLackOfRoomIsNotRepeated(t *testing.T) {
	newRig(t, hourly(`"overlap":"wait"`)).until("12:00").end(msg.Errorf(msg.CodeResourceExhausted, "its child was refused")).wants("11:00, 12:00", 0, 0)
}

func TestReplyToADeletedScheduleEndsNoOtherRun(t *testing.T) {
	r := newRig(t, hourly(`"overlap":"wait"`)).until("11:00").do(program.ScheduleDelete, "").do(program.SchedulePut, hourly(`"overlap":"wait"`)).until("13:00")
	r.calls = r.calls[:1]
	r.end(nil).wants("11:00, 12:00", 1, 0)
}

func TestCatchUpStartsTheMissedTimesUpToItsAge(t *testing.T) {
	newRig(t, `{"cron":"@hourly"}`).down("15:10").wants("15:00", 0, 4)
	newRig(t, hourly(`"catch_up":"130m"`)).down("15:10").wants("13:00, 14:00, 15:00", 0, 2)
	newRig(t, hourly(`"catch_up":"5m"`)).down("15:10").wants("", 0, 5).until("16:00").wants("16:00", 0, 5)
	newRig(t, `{"every":"1h","catch_up":"24h"}`).down("13:29").wants("11:30, 12:30", 0, 0).until("13:30").wants("13:30", 0, 0)
	newRig(t, `{"after":"1h","catch_up":"1m"}`).down("13:00").wants("", 0, 1)
	newRig(t, hourly(`"catch_up":"24h","overlap":"skip"`)).down("13:10").wants("11:00", 2, 0).until("14:00").end(nil).end(nil).wants("12:00, 13:00", 0, 1)
	newRig(t, hourly(`"catch_up":"24h","overlap":"cancel"`)).down("12:10").until("13:00").wants("11:00", 2, 0)
}

func TestJitterEndsBeforeTheNextTimeAndIsNoAge(t *testing.T) {
	r, delays := newRig(t, hourly(`"jitter":"48h","catch_up":"1s"`)), map[msg.Time]bool{}
	for hour := 11; hour < 20; hour++ {
		due := fmt.Sprint(hour, ":00")
		delays[r.reminders[reminderNext].Due-clock(due)] = true
		r.until(fmt.Sprint(hour+1, ":00")).wants(due, 0, 0)
	}
	if len(delays) != 9 {
		t.Errorf("got the delays %v, want nine different ones", delays)
	}
	newRig(t, hourly(`"jitter":"1h"`)).down("14:00").wants("13:00", 0, 2).until("15:00").wants("14:00", 0, 2)
}

func TestChangesDuringTheJitter(t *testing.T) {
	newRig(t, hourly(`"jitter":"50m","catch_up":"1m"`)).do(program.SchedulePut, hourly(`"catch_up":"1m"`)).until("12:10").wants("11:00, 12:00", 0, 0)
	newRig(t, hourly(`"jitter":"50m"`)).do(program.SchedulePause, "").until("11:01").do(program.ScheduleResume, "").until("11:59").wants("11:00", 0, 0)
	newRig(t, hourly(`"jitter":"50m"`)).until("11:01").do(program.SchedulePut, `{"cron":"0 11,23 * * *"}`).until("12:00").wants("", 0, 1)
}

func TestOnlyAnotherRuleMovesTimes(t *testing.T) {
	r := newRig(t, `{"every":"1h"}`).until("11:00").do(program.SchedulePut, `{"every":"60m","overlap":"wait","input":1}`).until("13:40").wants("11:30", 2, 0)
	r.do(program.SchedulePut, `{"every":"2h","overlap":"wait"}`).until("15:40").end(nil).end(nil).end(nil).wants("12:30, 13:30, 15:40", 0, 0)
}

func TestBackfillWaitsAndStartsInBatches(t *testing.T) {
	r := newRig(t, hourly(`"overlap":"cancel"`)).until("11:00").do(program.ScheduleBackfill, backfillOf("07:00", "08:00")).do(program.ScheduleBackfill, backfillOf("06:01", "09:59"))
	r.wants("11:00", 5, 0).end(nil).until("12:00").end(nil).end(nil).end(nil).wants("07:00, 08:00, 09:00, 12:00", 0, 0)
	newRig(t, `{"every":"1h"}`).do(program.SchedulePause, "").do(program.ScheduleBackfill, backfillOf("09:00", "23:00")).until("13:00").wants("09:30, 10:30", 0, 0)

	r = newRig(t, `{"cron":"* * * * *"}`).do(program.ScheduleBackfill, backfillOf("00:00", "04:09"))
	if first := len(r.log); first != startsMax || len(r.until("10:30").log) != 250 || !slices.IsSorted(r.log) {
		t.Errorf("the first turn has started %d of the runs %v", first, r.log)
	}
	r = newRig(t, `{"cron":"* * * * *","input":"`+strings.Repeat("x", InputBytesMax-2)+`"}`).do(program.ScheduleBackfill, backfillOf("00:00", "00:05"))
	r.wants("00:00, 00:01, 00:02, 00:03", 2, 0)
}

func TestRequestsBeyondTheBoundsAreRefused(t *testing.T) {
	refused := func(err *msg.Error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	refused(newRig(t, `{"every":"1ms"}`).try(program.ScheduleBackfill, backfillOf("00:00", "10:00")), "more than 100000 times")
	refused(newRig(t, `{"cron":"* 0-22 * * *","zone":"Europe/Berlin"}`).try(program.ScheduleBackfill, `{"From":1700000000000000000,"Until":9000000000000000000}`), "more than 100000 times")
	refused(newRig(t, `{"cron":"@daily"}`).try(program.ScheduleBackfill, `{"From":1,"Until":9000000000000000000}`), "from 1970-01-02 is too long to count")
	refused(newRig(t, `{"after":"1h"}`).try(program.ScheduleBackfill, backfillOf("00:00", "10:00")), "has only one time")
	refused(newRig(t, "").try(program.SchedulePause, ""), "not_found")
	r := newRig(t, hourly(`"overlap":"wait"`))
	for range spansMax + 1 {
		r.now++
		r.do(program.ScheduleRun, "")
	}
	refused(r.try(program.ScheduleRun, ""), "100 ranges")
	r.until("11:00").wants("10:30, report", spansMax, 1).refuse().wants("report", spansMax+1, 1)
	refused(r.try(program.ScheduleRun, ""), "100 ranges")
}

func TestPauseHoldsWaitingTimes(t *testing.T) {
	r := newRig(t, hourly(`"overlap":"wait"`)).until("12:00").do(program.SchedulePause, "").end(nil).until("14:30").wants("11:00", 1, 0)
	r.do(program.ScheduleResume, "").end(nil).until("15:00").wants("12:00, 15:00", 0, 0)
}

func TestPauseHoldsAnEarlierBackfillUntilItIsResumedOrDropped(t *testing.T) {
	paused := func() *rig {
		r := newRig(t, hourly(`"overlap":"wait"`)).do(program.ScheduleBackfill, backfillOf("06:00", "08:00"))
		return r.do(program.SchedulePause, "").wants("06:00", 2, 0)
	}
	paused().end(nil).until("12:30").wants("", 2, 0).do(program.ScheduleResume, "").end(nil).wants("07:00, 08:00", 0, 0)
	paused().do(program.ScheduleDrop, "").end(nil).do(program.ScheduleResume, "").until("11:00").wants("11:00", 0, 2)
	paused().refuse().until("12:30").wants("report", 3, 0)
	paused().do(program.ScheduleBackfill, backfillOf("09:00", "10:00")).end(nil).wants("09:00", 3, 0).do(program.SchedulePause, "").end(nil).wants("", 3, 0)

	r := newRig(t, `{"cron":"* * * * *"}`).do(program.ScheduleBackfill, backfillOf("00:00", "04:09")).do(program.SchedulePause, "")
	if r.until("11:00"); len(r.log) != startsMax || r.shown().Waiting != 250-startsMax {
		t.Errorf("runs that may overlap: %d have started and %d wait, want only one batch", len(r.log), r.shown().Waiting)
	}
}

func TestShortHoldEndsSoonAfterTheCodeIsBack(t *testing.T) {
	r := newRig(t, `{"every":"1s"}`)
	r.refusal = NoWorkflow("job")
	for range 3 { // at 1, 2 and 3 seconds
		r.now = r.reminders[reminderNext].Due
		r.do(handlerTick, "")
	}
	r.refusal = nil
	if problem := r.shown().Problem; !strings.Contains(problem, "continues by 2026-11-26T10:30:05Z") {
		t.Errorf("got the problem %q, want the time of the next try", problem)
	}
	if r.until("10:31"); len(r.log) != 1+56 || r.shown().Problem != "" {
		t.Errorf("got %v and the problem %q, want a report and the runs from second 5 on", r.log, r.shown().Problem)
	}
}

func TestRequestEndsAHoldWhoseCauseHasGone(t *testing.T) {
	for handler, want := range map[string]string{program.ScheduleResume: "14:00", program.ScheduleRun: "14:00, 14:10"} {
		r := newRig(t, `{"cron":"@hourly"}`)
		r.refusal = NoWorkflow("job")
		r.until("14:10").do(program.ScheduleResume, "").wants("report", 0, 0).refusal = nil
		if s := r.do(handler, "").wants(want, 0, 3).shown(); s.Problem != "" || msg.TimeOf(s.Next) != clock("15:00") {
			t.Errorf("%s: got %+v, want no problem and the next hour", handler, s)
		}
	}
}

func TestStoredScheduleWaitsForCodeThatCanStartIt(t *testing.T) {
	held := func(body string) *rig {
		r := newRig(t, body)
		r.refusal = NoWorkflow("job")
		r.until("13:10").wants("report", 0, 0).refusal = nil
		return r
	}
	held(hourly(`"catch_up":"24h"`)).until("14:30").wants("11:00, 12:00, 13:00, 14:00", 0, 0)
	held(`{"every":"1h"}`).do(program.SchedulePut, `{"every":"1h","input":2}`).wants("12:30", 0, 1).until("13:30").wants("13:30", 0, 1)
	held(`{"after":"1h"}`).do(program.SchedulePut, `{"after":"1h","input":2}`).until("23:00").wants("11:30", 0, 0)

	r := newRig(t, `{"cron":"0 9,10 * * *","overlap":"wait"}`).do(program.ScheduleBackfill, backfillOf("00:00", "10:00"))
	r.refusal = NoWorkflow("job")
	r.end(nil).until("12:00").wants("09:00, report", 1, 0).refusal = nil
	r.until("13:00").wants("10:00", 0, 0)
}

func TestHeldScheduleKeepsOrCountsItsMissedTimes(t *testing.T) {
	held := func(body string) *rig {
		r := newRig(t, body)
		r.refusal = NoWorkflow("job")
		r.until("14:10").wants("report", 0, 0).refusal = nil
		return r
	}
	paused := func(body string) *rig { return held(body).do(program.SchedulePause, "").until("15:30") }
	paused(hourly(`"catch_up":"72h"`)).wants("", 4, 0).do(program.ScheduleResume, "").until("16:00").wants("11:00, 12:00, 13:00, 14:00, 16:00", 0, 0)
	paused(`{"cron":"@hourly"}`).do(program.ScheduleResume, "").wants("14:00", 0, 3)
	paused(`{"after":"1h"}`).do(program.ScheduleResume, "").until("23:00").wants("11:30", 0, 0)
	held(`{"cron":"@hourly"}`).do(program.SchedulePut, `{"cron":"@daily"}`).wants("", 0, 4)

	r := newRig(t, hourly(`"overlap":"cancel"`)).until("11:00")
	r.refusal = NoWorkflow("job")
	r.until("12:10").do(program.SchedulePause, "").wants("11:00, report", 1, 0)
}

func TestLongOutageIsCountedAndLosesNoTime(t *testing.T) {
	const years = 10 * 365 * 24 * time.Hour
	after := func(body string) *rig {
		r := newRig(t, body)
		r.now = r.now.Add(years)
		return r.do(handlerTick, "")
	}
	after(`{"cron":"* * * * *"}`).wants("10:30", 0, int64(years/time.Minute)-1)
	r := after(`{"cron":"* * * * *","zone":"Europe/Berlin","catch_up":"100000h","overlap":"wait"}`)
	state, _ := DecodeState(r.root)
	if w := state.Waiting[0]; w.First != clock("10:32") || w.Last != r.now || w.Count > int64(years/time.Minute) || w.Count < BackfillMax {
		t.Errorf("got %+v, want all times, and a lower bound of their number", w)
	}
}

func TestStoredScheduleOutlastsCodeWithItsID(t *testing.T) {
	r := newRig(t, `{"cron":"@hourly"}`)
	r.declared = &Declared{Plan: Plan{Repeat: &msg.Schedule{Cron: "15 * * * *"}}}
	r.do(handlerKeep, "").until("11:20").wants("report, 11:00", 0, 0).do(program.ScheduleDelete, "").until("12:20").wants("12:15", 0, 0)
	for _, handler := range []string{program.SchedulePut, program.ScheduleDelete} {
		if err := r.try(handler, `{"cron":"@daily"}`); err == nil || err.Code != msg.CodeConflict {
			t.Errorf("%s: got %v, want a conflict", handler, err)
		}
	}
}

func TestPlainScheduleOfTheCodeKeepsItsFormat(t *testing.T) {
	r := newRig(t, "")
	r.declared = &Declared{Plan: Plan{Repeat: &msg.Schedule{Every: time.Hour}, Policy: Policy{Overlap: allow}}}
	r.do(handlerKeep, "").down("13:40").wants("13:30", 0, 0)
	if want := `{"schedule":"every 1h0m0s","last_run":"s@2026-11-26T13:30:00Z"}`; string(r.root) != want {
		t.Errorf("got %s, want %s", r.root, want)
	}
	r.declared.Overlap = skip
	r.do(handlerKeep, "").until("15:40").wants("14:30", 0, 1)
	r.declared.Overlap = ""
	r.do(handlerKeep, "").until("17:40").wants("16:30, 17:30", 0, 1)
}

func TestDecodeExplainsMistakes(t *testing.T) {
	for body, want := range map[string]string{
		`{}`: "it has 0 rules", `{"cron":"@daily","every":"1h"}`: "it has 2 rules", `{"every":"1h","zone":"UTC"}`: "only cron and monthly have a zone",
		`{"cron":"@daily","timezone":"UTC"}`: `unknown field "timezone"`, `{"every":60}`: "every is a JSON number", `[]`: "is a JSON array",
		`{"cron":"@daily","zone":"Berlin"}`: `do you mean "Europe/Berlin"`, `{"cron":"0 0 30 2 *"}`: "never fires", `{"every":"0s"}`: "at least 1ms",
		`{"every":"1x"}`: `every is "1x": want a duration`, `{"at":"soon"}`: "want a time", `{"at":"0001-01-01T00:00:00Z"}`: "after 1970",
		`{"at":"2200-01-01T00:00:00Z"}`: "a hundred years", `{"after":"-1s"}`: "negative", hourly(`"overlap":"queue"`): "want one of allow, skip",
		hourly(`"jitter":"-1s"`): "the jitter is -1s", hourly(`"catch_up":"1ms"`): "the catch-up is 1ms",
		hourly(`"input_data":{"base64":"IA=="}`): "is no JSON", hourly(`"input_data":{"base64":"77u/e30="}`): "is no JSON",
		hourly(`"input":1,"input_data":{}`): "both", hourly(`"input":"` + strings.Repeat("x", InputBytesMax) + `"`): "want at most 65536",
	} {
		if _, _, err := Decode([]byte(body), clock("10:00")); err == nil || !strings.Contains(err.Message, want) {
			t.Errorf("%.60s: got %v, want %q", body, err, want)
		}
	}
}
