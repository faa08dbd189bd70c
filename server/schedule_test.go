//go:build integration

package server

import (
	"bytes"
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// TestScheduleStartsEachRunOnce restarts the server, and checks that the kind of schedules is
// hidden.
func TestScheduleStartsEachRunOnce(t *testing.T) {
	t.Parallel()
	work := holdfast.NewWorkflow[string, string]("job")
	app := holdfast.NewApp("agency", work.Handle(func(ctx *holdfast.WorkflowContext, in string) (string, error) { return in, nil }).
		Schedule("soon", holdfast.After(time.Millisecond), "in").
		Schedule("past", holdfast.At(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)), "past").
		Schedule("later", holdfast.Every(time.Hour), "later"))
	dir := t.TempDir()
	var before string
	for life := range 3 {
		s := startServer(t, Config{DataDir: dir, App: app}).waitReady()
		s.expect("GET", "/v1/workflows/job/past@2026-01-02T03:04:05Z?wait=10s", "", 200, "")
		var runs string
		livetest.Eventually(t, "both runs have started", func() bool {
			_, runs = s.ask("GET", "/v1/workflows/job", "")
			return strings.Contains(runs, `"soon@`) && strings.Count(runs, `"completed"`) == 2
		})
		if life > 0 && runs != before {
			t.Errorf("after a restart the runs are %s, want %s", runs, before)
		}
		before = runs
		s.expect("GET", "/v1/entities/"+url.PathEscape(`\schedule`)+"/job%2Fsoon", "", 404, "")
		s.expect("DELETE", "/v1/entities/"+url.PathEscape(`\schedule`)+"/job%2Flater", "", 404, "")
		if _, document := s.ask("GET", "/openapi.json", ""); strings.Contains(document, `\schedule`) || !strings.Contains(document, "/v1/workflows/job") {
			t.Errorf("want a document with the workflow and without the schedule: %s", document)
		}
		if err := s.end(); err != nil {
			t.Fatal(err)
		}
	}
}

// upperCodec encodes a text in upper case.
type upperCodec struct{}

func (upperCodec) ContentType() string           { return "text/x-upper" }
func (upperCodec) Marshal(v any) ([]byte, error) { return bytes.ToUpper([]byte(v.(string))), nil }
func (upperCodec) Unmarshal(b []byte, v any) error {
	*v.(*string) = string(b)
	return nil
}

func returnInput[T any](_ *holdfast.WorkflowContext, in T) (T, error) { return in, nil }

func TestStoredSchedulesAreTheSameInProcessAndOverHTTP(t *testing.T) {
	t.Parallel()
	work := holdfast.NewWorkflow[string, string]("job", holdfast.WithCodec(upperCodec{}))
	s := startServer(t, Config{DataDir: t.TempDir(), Partitions: 2, App: holdfast.NewApp("agency", work.Handle(returnInput[string]).Schedule("code", holdfast.Every(1000*time.Hour), ""))}).waitReady()
	yearly, year := holdfast.Plan{When: holdfast.CronIn("Asia/Tokyo", "@yearly"), Overlap: holdfast.WaitOverlap}, time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	for id, client := range map[string]*holdfast.Client{"in/process": s.Client(), "dial ed": holdfast.Dial(s.Addr())} {
		c := client.With(t.Context())
		if err := work.PutSchedule(c, id, yearly, "in"); err != nil {
			t.Fatal(err)
		}
		if times, err := work.Backfill(c, id, year, year.AddDate(3, 0, 0)); times != 3 || err != nil {
			t.Errorf("%s: got %d times, %v, want 3", id, times, err)
		}
		livetest.Eventually(t, "the last time has run", func() bool { out, _ := work.Result(c, id+"@2022-12-31T15:00:00Z"); return out == "IN" })
		if known, unknown := work.DropTimes(c, id), work.DropTimes(c, "other"); known != nil || !errors.Is(unknown, holdfast.ErrNotFound) {
			t.Errorf("drop the times: got %v, and %v without a schedule", known, unknown)
		}
		_, noPeriod := work.Backfill(c, id, time.Time{}, year)
		_, noSchedule := work.Backfill(c, "other", year, time.Time{})
		for n, e := range [][2]error{
			{work.PutSchedule(c, "code", yearly, ""), holdfast.ErrConflict}, {work.DeleteSchedule(c, "code"), holdfast.ErrConflict},
			{work.PutSchedule(c, id, holdfast.CronIn("Tokyo", "@daily"), ""), holdfast.ErrInvalidArgument},
			{work.PutSchedule(c, id, holdfast.Cron("0 0 31 2 *"), ""), holdfast.ErrInvalidArgument},
			{work.PutSchedule(c, id, holdfast.Plan{When: yearly}, ""), holdfast.ErrInvalidArgument},
			{work.PutSchedule(c, id, holdfast.Plan{}, ""), holdfast.ErrInvalidArgument}, {work.PutSchedule(c, "", yearly, ""), holdfast.ErrInvalidArgument},
			{holdfast.NewWorkflow[int, int]("other").PutSchedule(c, id, yearly, 1), holdfast.ErrNotFound},
			{noPeriod, holdfast.ErrInvalidArgument}, {noSchedule, holdfast.ErrNotFound},
			{work.DeleteSchedule(c, id), nil}, {work.DeleteSchedule(c, id), holdfast.ErrNotFound},
		} {
			if !errors.Is(e[0], e[1]) {
				t.Errorf("%s, request %d: got %v, want %v", id, n, e[0], e[1])
			}
		}
	}
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
}

func TestStoredScheduleShowsWhyTheCodeCannotStartIt(t *testing.T) {
	t.Parallel()
	const path = "/v1/schedules/job/a%2Fb"
	dir, numbers := t.TempDir(), holdfast.NewWorkflow[int, int]("job").Handle(returnInput[int])
	life := func(part holdfast.Part, test func(s *runningServer)) {
		s := startServer(t, Config{DataDir: dir, Partitions: 2, App: holdfast.NewApp("agency", part)}).waitReady()
		if test(s); s.end() != nil {
			t.Fatal("the server has failed")
		}
	}
	life(numbers, func(s *runningServer) {
		s.expectWithin("PUT", path, `{"cron":"@yearly","input":"7"}`, 400, "expects int as input")
		s.expectWithin("PUT", path, `{"cron":"@yearly"}`, 400, "expects int as input")
		s.expectWithin("PUT", path, ``, 400, "the body is no schedule")
		s.expectWithin("PUT", "/v1/schedules/job%2Fa/b", `{"cron":"@yearly","input":7}`, 404, "no workflow")
		s.expectWithin("PUT", path, `{"cron":"@yearly","zone":"Asia/Tokyo","input":7}`, 200, `-01-01T00:00:00+09:00"],"zone":"Asia/Tokyo","stored":true,"input":7}`)
		s.expectWithin("POST", path+"/backfill", "", 400, "?from= is missing")
		s.expectWithin("POST", path+"/backfill?from=1h&until=2h", "", 400, "not after its end")
		s.expectWithin("POST", path, "", 405, "PUT")
	})
	life(holdfast.NewWorkflow[string, string]("job").Handle(returnInput[string]), func(s *runningServer) {
		s.expectWithin("GET", path, "", 200, `"input":7,"problem":"it starts no run: `)
		s.expectWithin("POST", path+"/run", "", 400, "expects string as input")
	})
	life(numbers, func(s *runningServer) { s.expectWithin("POST", path+"/run", "", 200, `"input":7}`) })
	life(holdfast.NewUpdate[int, int](holdfast.NewEntity[int]("box"), "fill").Handle(func(*holdfast.UpdateContext[int], int) (int, error) { return 0, nil }), func(s *runningServer) {
		s.expectWithin("GET", "/v1/schedules", "", 200, `the code has no workflow \"job\"`)
		s.expect("DELETE", path, "", 204, "")
		s.expect("GET", "/v1/schedules", "", 200, `{"schedules":[],"next":""}`)
	})
}
