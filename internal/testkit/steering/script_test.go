//go:build integration

package steering

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: the methods for schedules and FindRuns give equal results everywhere. Method: a script writes a transcript of its
// results. It waits only by calling a workflow, so it also runs in an activity and in virtual time.

const wantTranscript = `run five times: [ok ok ok ok ok]
busy: running true, waiting 4, if idle conflict
runs: 5
run five times if idle: [ok conflict conflict conflict conflict]
runs: 1
idle again, during a pause: ok
runs: 2
with AllowOverlap: invalid_argument
runs: 0
put back: [same same same same same same same same]
declared: {} ok, pause ok, paused true
unknown: [not_found not_found not_found not_found not_found]
no id: [invalid_argument invalid_argument invalid_argument invalid_argument invalid_argument]
prefix: [acme@3/running acme@2/terminated acme@1/completed]
open: [big-acme@1/running acme@3/running]
attribute: [big-acme@1/running acme@2/terminated]
period: [acme@2/terminated]
before 1970: []
invalid: [invalid_argument invalid_argument invalid_argument invalid_argument invalid_argument invalid_argument]
misspelt: [not_found not_found]
`

// script makes requests with ids that begin with its name.
type script struct {
	c    *holdfast.ClientContext
	name string
	text strings.Builder
}

func newScript(c *holdfast.ClientContext, name string) *script { return &script{c: c, name: name} }

func transcriptOf(c *holdfast.ClientContext, name string) string {
	s := newScript(c, name)
	s.runNow()
	s.runIfIdle()
	s.putBack()
	s.refuse()
	s.findRuns()
	return s.text.String()
}

func (s *script) say(format string, arguments ...any) {
	fmt.Fprintf(&s.text, format+"\n", arguments...)
}

// expect notes the error of a request that has to succeed.
func (s *script) expect(err error) {
	if err != nil {
		s.say("unexpected: %v", err)
	}
}

func codeOf(err error) string {
	if err == nil {
		return "ok"
	}
	if known, ok := errors.AsType[*holdfast.Error](err); ok {
		return known.Code
	}
	return err.Error()
}

func (s *script) status(id string) holdfast.ScheduleStatus[job] {
	status, err := syncJob.ScheduleStatus(s.c, id)
	s.expect(err)
	return status
}

func (s *script) put(suffix string, overlap holdfast.OverlapPolicy) (id string) {
	id = s.name + suffix
	s.expect(syncJob.PutSchedule(s.c, id, holdfast.Plan{When: holdfast.Every(1000 * time.Hour), Overlap: overlap}, job{}))
	return id
}

// drain finishes the runs of a schedule until it is idle, and notes their number.
func (s *script) drain(id string) {
	finished := ""
	for status := s.status(id); status.Running != "" || status.Waiting > 0; status = s.status(id) {
		if status.Running != finished {
			finished = status.Running
			s.expect(finish.Submit(s.c, finished, holdfast.None))
		}
		_, err := nap.Call(s.c, "", holdfast.None)
		s.expect(err)
	}

	runs, err := collect(syncJob.FindRuns(s.c, holdfast.RunFilter{Prefix: id + "@"}))
	s.expect(err)
	s.say("runs: %d", len(runs))
}

func (s *script) fiveTimes(run func(*holdfast.ClientContext, string) error, id string) (codes []string) {
	for range 5 {
		codes = append(codes, codeOf(run(s.c, id)))
	}
	return codes
}

func (s *script) runNow() {
	id := s.put("-now", holdfast.SkipOverlap)
	s.say("run five times: %v", s.fiveTimes(syncJob.RunSchedule, id))

	busy := s.status(id)
	s.say("busy: running %v, waiting %d, if idle %s", busy.Running != "" && busy.Running == busy.LastRun, busy.Waiting, codeOf(syncJob.RunScheduleIfIdle(s.c, id)))
	s.drain(id)
}

func (s *script) runIfIdle() {
	id := s.put("-idle", holdfast.SkipOverlap)
	s.say("run five times if idle: %v", s.fiveTimes(syncJob.RunScheduleIfIdle, id))
	s.drain(id)

	s.expect(syncJob.PauseSchedule(s.c, id))
	s.say("idle again, during a pause: %s", codeOf(syncJob.RunScheduleIfIdle(s.c, id)))
	s.drain(id)

	id = s.put("-allow", holdfast.AllowOverlap)
	s.say("with AllowOverlap: %s", codeOf(syncJob.RunScheduleIfIdle(s.c, id)))
	s.drain(id)
}

// putBack stores each kind of rule, and then stores its status again during a pause. No rule is due soon.
func (s *script) putBack() {
	var verdicts []string
	for n, when := range []holdfast.Schedule{
		holdfast.Every(1000*time.Hour + 1), holdfast.After(1000 * time.Hour), holdfast.At(time.Date(2100, 1, 2, 3, 4, 5, 6, time.FixedZone("", 3600))),
		holdfast.Cron("00 9 29 2 *"), holdfast.Cron("CRON_TZ=Asia/Tokyo 0 9 29 2 *"), holdfast.CronIn("Europe/Berlin", "0 9 29 FEB *"),
		holdfast.CronIn("UTC", "@yearly"), holdfast.MonthlyIn("America/New_York", 30, "09:17"),
	} {
		id := fmt.Sprint(s.name, "-back", n)
		plan := holdfast.Plan{When: when, Overlap: holdfast.WaitOverlap, CatchUp: 72 * time.Hour, Jitter: 1500 * time.Millisecond}
		s.expect(syncJob.PutSchedule(s.c, id, plan, job{Connector: "kept"}))
		before := s.status(id)

		s.expect(syncJob.PauseSchedule(s.c, id))
		s.expect(syncJob.PutSchedule(s.c, id, before.Plan, before.Input))
		paused := s.status(id)
		s.expect(syncJob.ResumeSchedule(s.c, id))
		after := s.status(id)
		s.expect(syncJob.DeleteSchedule(s.c, id))

		plan.When = before.Plan.When
		keepsTimes := len(before.Times) > 0 && slices.EqualFunc(before.Times, after.Times, time.Time.Equal)
		keepsPause := !before.Paused && paused.Paused && len(paused.Times) == 0 && !after.Paused
		if keepsTimes && keepsPause && after.Plan == plan && after.Input.Connector == "kept" {
			verdicts = append(verdicts, "same")
		} else {
			verdicts = append(verdicts, fmt.Sprintf("%+v, then %+v, then %+v", before, paused, after))
		}
	}
	s.say("put back: %v", verdicts)
}

func (s *script) refuse() {
	declared, err := syncJob.ScheduleStatus(s.c, "code")
	paused := syncJob.PauseSchedule(s.c, "code")
	s.say("declared: %v %s, pause %s, paused %v", declared.Input, codeOf(err), codeOf(paused), s.status("code").Paused)

	each := func(id string) []string {
		_, err := syncJob.ScheduleStatus(s.c, id)
		return []string{
			codeOf(err), codeOf(syncJob.PauseSchedule(s.c, id)), codeOf(syncJob.ResumeSchedule(s.c, id)),
			codeOf(syncJob.RunSchedule(s.c, id)), codeOf(syncJob.RunScheduleIfIdle(s.c, id)),
		}
	}
	s.say("unknown: %v", each("unknown"))
	s.say("no id: %v", each(""))
}

func collect(found iter.Seq2[holdfast.FoundRun, error]) (runs []holdfast.FoundRun, err error) {
	for run, err := range found {
		if err != nil {
			return runs, err
		}
		runs = append(runs, run)
	}
	return runs, nil
}

// finder is any workflow.
type finder interface {
	FindRuns(c *holdfast.ClientContext, f holdfast.RunFilter) iter.Seq2[holdfast.FoundRun, error]
}

// find returns the runs with their statuses and without the name of the script, or else the code of the error.
func (s *script) find(w finder, f holdfast.RunFilter) string {
	runs, err := collect(w.FindRuns(s.c, f))
	if err != nil {
		return codeOf(err)
	}

	var shown []string
	for _, run := range runs {
		if run.StartedAt.IsZero() || run.EndedAt.IsZero() != (run.Status == "running") {
			s.say("wrong times: %+v", run)
		}
		shown = append(shown, strings.TrimPrefix(strings.TrimPrefix(run.ID, s.name), ":")+"/"+run.Status)
	}
	return fmt.Sprint(shown)
}

func (s *script) findRuns() {
	own := s.name + ":"
	special := s.name + ` a&b=c+"d"` // it has to survive the query of a URL
	for _, run := range [][2]string{{"acme@1", "other"}, {"acme@2", special}, {"acme@3", "other"}, {"big-acme@1", special}} {
		_, err := syncJob.Submit(s.c, own+run[0], job{Connector: run[1]})
		s.expect(err)
		_, err = nap.Call(s.c, own+run[0], holdfast.None) // a run of another workflow, which also parts the times of the starts
		s.expect(err)
	}
	s.expect(finish.Submit(s.c, own+"acme@1", holdfast.None))
	_, err := syncJob.Result(s.c, own+"acme@1")
	s.expect(err)
	s.expect(syncJob.Terminate(s.c, own+"acme@2"))
	second, err := syncJob.Status(s.c, own+"acme@2")
	s.expect(err)

	s.say("prefix: %s", s.find(syncJob, holdfast.RunFilter{Prefix: own + "acme@"}))
	s.say("open: %s", s.find(syncJob, holdfast.RunFilter{Prefix: own, Open: true}))
	s.say("attribute: %s", s.find(syncJob, holdfast.RunFilter{Attribute: "connector", Value: special}))
	s.say("period: %s", s.find(syncJob, holdfast.RunFilter{Prefix: own, Since: second.StartedAt, Until: second.StartedAt}))
	s.say("before 1970: %s", s.find(syncJob, holdfast.RunFilter{Until: time.Unix(-5, 0)}))

	var codes []string
	for _, f := range []holdfast.RunFilter{
		{Attribute: "connector"}, {Value: "other"}, {Attribute: "connector=", Value: "other"}, {Attribute: "no name", Value: "other"},
		{Since: second.StartedAt, Until: second.StartedAt.Add(-1)}, {Until: time.Date(10_000, 1, 1, 0, 0, 0, 0, time.UTC)},
	} {
		codes = append(codes, s.find(syncJob, f))
	}
	s.say("invalid: %v", codes)
	s.say("misspelt: [%s %s]", s.find(syncJob, holdfast.RunFilter{Attribute: "conector", Value: "other"}),
		s.find(holdfast.NewWorkflow[job, holdfast.Void]("snyc"), holdfast.RunFilter{}))
}

// transcriptOfActivity runs the script with ClientFrom.
func transcriptOfActivity(c *holdfast.ClientContext) string {
	text, err := drive.Call(c, "activity", false)
	if err != nil {
		return err.Error()
	}
	return text
}

func TestEachClientGetsTheSameResultsInEachDeployment(t *testing.T) {
	for name, deploy := range deployments {
		t.Run(name, func(t *testing.T) {
			if name != "single" {
				fulltest.Slow(t, "starts several servers")
			}
			t.Parallel()
			w := newWitness()
			nodes := deploy(t, w.app())
			var addresses []string
			for _, n := range nodes {
				addresses = append(addresses, n.Addr())
			}
			work(t, w.app(), addresses...)
			c := nodes[0].Client().With(bounded(t))

			got := map[string]string{
				"process":  transcriptOf(c, "process"),
				"dial":     transcriptOf(holdfast.Dial(addresses[len(addresses)-1]).With(bounded(t)), "dial"),
				"activity": transcriptOfActivity(c),
			}

			for client, text := range got {
				if text != wantTranscript {
					t.Errorf("%s: got\n%swant\n%s", client, text, wantTranscript)
				}
			}
			if got, err := drive.Call(c, "worker", true); got != "[denied denied denied denied denied denied]" {
				t.Errorf("on a worker, which lacks the role operate: got %s, %v", got, err)
			}
			checkAttempts(t, c)
			checkCancellations(t, c, w)
		})
	}
}

func TestSimulatorGivesTheSameResults(t *testing.T) {
	t.Parallel()
	got := map[string]string{}
	holdfasttest.Once(t, newWitness().app(), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		got["client"] = transcriptOf(c, "client")
		got["activity"] = transcriptOfActivity(c)
		checkAttempts(t, c)
	})

	for client, text := range got {
		if text != wantTranscript {
			t.Errorf("%s: got\n%swant\n%s", client, text, wantTranscript)
		}
	}
}
