//go:build integration

package junctions

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file has the words of the cells, and the one observer that finds them in a server.

// fate is a set of facts, one on each line. Cells join them with +.
type fate string

const (
	done  fate = "it takes effect\n"
	twice fate = "it takes effect 2 times\n"
)

// ends is a run that has not completed: its status, or the code with which it has failed.
func ends(workflow, how string) fate { return fate(workflow + " ends: " + how + "\n") }

// dead is a dead letter.
func dead(handler string) fate { return fate(handler + " is a dead letter\n") }

// waits is a run, an input, an activity or a schedule that is listed as waiting.
func waits(name, why string) fate { return fate(name + " waits: " + why + "\n") }

// then has the new facts after the mend: the sound code is back, the pause is over, and dead letters were delivered again.
func then(facts fate) (f fate) {
	for line := range strings.Lines(string(facts)) {
		f += fate("then " + line)
	}
	return f
}

// withdrawn is work that its owner takes back, by a rule of the guide. It has no effect and leaves nothing.
func withdrawn(rule string) fate { return fate("# " + rule + "\n") }

// never is a cell that cannot occur. The server must refuse the command.
func never(why string) fate { return fate("the command is refused\n# " + why + "\n") }

// facts returns the lines in order, without comments.
func (f fate) facts() []string {
	return slices.DeleteFunc(slices.Sorted(strings.Lines(string(f))), func(line string) bool { return line[0] == '#' })
}

// sight is all that an operator sees at one time.
type sight struct {
	settled fate // effects, and runs that have ended
	open    fate // waits and dead letters

	endings []string // the requests that end the waits
	letters []string // the paths of the dead letters
}

// wait notes something that is listed as waiting, with the request that ends it.
func (s *site) wait(seen *sight, name, why string, since time.Time, ending string) {
	if since.Before(epoch) || time.Since(since) < settling/2 {
		s.t.Errorf("%s waits (%s) since %v, want a time well before %v", name, why, since, time.Now().UTC())
	}
	seen.open, seen.endings = seen.open+waits(name, why), append(seen.endings, ending)
}

// settling is the time after which all work that can proceed has done so.
const settling = 90 * time.Second

// observe lets the work settle, and returns its fate. It knows nothing of the cell.
func (s *site) observe() (seen sight) {
	time.Sleep(max(time.Until(due), 0) + settling)
	switch effects := s.effects(); {
	case effects == 1:
		seen.settled = done
	case effects > 1:
		seen.settled = fate(fmt.Sprintf("it takes effect %d times\n", effects))
	}
	for _, letter := range get[answer.DeadLetterPage](s, "/v1/dead-letters").DeadLetters {
		seen.open, seen.letters = seen.open+dead(letter.Handler), append(seen.letters, "/v1/dead-letters/"+letter.ID)
	}
	for _, plan := range get[answer.Schedules](s, "/v1/schedules").Schedules {
		if plan.Waiting > 0 || plan.Paused || plan.Problem != "" {
			seen.open, seen.endings = seen.open+waits("schedule", whyScheduleWaits(&plan)), append(seen.endings, "DELETE "+schedulePath)
		}
	}
	s.observeEndpoints(&seen)
	s.observeSource(&seen)
	s.observeItems(&seen)
	s.observeRuns(&seen) // last, because the end of a run lets the work behind it begin
	s.observeRequest(&seen)
	queue := get[answer.Queue](s, "/v1/queues/q")
	if len(seen.endings) == 0 && queue.Running+queue.Waiting > 0 {
		s.t.Errorf("no work waits, but the queue has %d permits and %d tickets", queue.Running, queue.Waiting)
	}
	return seen
}

func (s *site) effects() int {
	count := int(s.performed.Load()) + s.appended() + s.streamed()
	if len(get[answer.KeyPage](s, "/v1/entities/ledger").Entities) > 0 {
		count += get[struct{ State int }](s, "/v1/entities/ledger/x").State
	}
	return count
}

func (s *site) observeRuns(seen *sight) {
	for _, listed := range get[answer.RunPage](s, "/v1/workflows").Workflows {
		if listed.Name == desk { // the initialiser of an entity without code
			s.wait(seen, desk, listed.Condition, listed.StartedAt, "DELETE /v1/entities/desk/"+listed.ID)
			continue
		}
		path := "/v1/workflows/" + listed.Name + "/" + listed.ID
		run := get[answer.Description[client.PendingStep]](s, path)
		if run.EndedAt.IsZero() {
			s.wait(seen, run.Name, whyRunWaits(&run), cmp.Or(run.StartedAt, run.StartsAt), "POST "+path+"/terminate")
		}
		seen.settled += endOf(&run.Workflow)
		if run.RunCount > 1 {
			for _, earlier := range get[answer.KeptRuns](s, path+"/runs").Runs[:run.RunCount-1] {
				seen.settled += endOf(&earlier.Workflow)
			}
		}
	}
}

func endOf(run *answer.Workflow) fate {
	switch {
	case run.Error == nil:
		return ""
	case run.Status == answer.IsFailed:
		return ends(run.Name, run.Error.Code)
	}
	return ends(run.Name, run.Status)
}

func whyRunWaits(run *answer.Description[client.PendingStep]) string {
	switch {
	case run.Paused:
		return "paused"
	case run.Parked != nil:
		return "parked"
	case run.Queued != nil:
		return "permit"
	case run.TailCall != nil:
		return "tail call"
	case len(run.PendingSteps) > 0:
		return strings.TrimSpace(run.PendingSteps[0].State + " " + run.PendingSteps[0].Kind)
	}
	return "for no reason"
}

func whyScheduleWaits(plan *answer.Schedule) string {
	switch {
	case plan.Paused:
		return "paused"
	case plan.Problem != "":
		return "held"
	case plan.Running != "":
		return "run"
	}
	return "for no reason"
}

// observeItems notes messages and sent activities. The other items are runs, or steps that wait with their runs.
func (s *site) observeItems(seen *sight) {
	items := get[answer.WaitingPage](s, "/v1/waiting").Waiting
	for _, parked := range get[answer.ParkedPage](s, "/v1/parked?order=oldest").Parked {
		if len(items) == 0 && !parked.Workflow && parked.Message != nil { // a reminder is no item
			ending := "POST /v1/parked/" + url.PathEscape(parked.Kind) + "/" + url.PathEscape(parked.Key) + "/skip"
			if strings.HasSuffix(parked.Kind, "feed-"+news) { // a skip would end one try, and leave the endpoint behind
				ending = "POST /v1/erase/feed-news/" + parked.Key
			}
			s.wait(seen, parked.Message.Handler, "parked", parked.Since, ending)
		}
	}
	for _, item := range items {
		if !slices.Contains([]string{answer.ItemOutcome, answer.ItemCancellation, answer.ItemLock, answer.ItemActivity, answer.ItemRun}, item.Type) {
			s.wait(seen, item.Name, item.For, item.Since, "POST /v1/waiting/"+item.Kind+"/"+item.Key+"/"+item.ID+"/end")
		}
	}
}
