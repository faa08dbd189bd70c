package cli

import (
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// printPending prints a table of the steps for which a run waits.
func (c *commands) printPending(r *history) error {
	if len(r.PendingSteps) == 0 {
		return nil
	}
	fmt.Fprintln(c.process.Stdout)
	table := tabwriter.NewWriter(c.process.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "STEP\tWAITS FOR\tSINCE\tSTATE")
	for n := range r.PendingSteps {
		s := &r.PendingSteps[n]
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", stepName(s.Step), subject(s), clock(s.Since), reason(stateOf(s)))
	}
	if err := table.Flush(); err != nil || r.PendingNext == "" {
		return err
	}
	_, err := fmt.Fprintf(c.process.Stderr, "%d steps are pending; the next page has --after %s\n", r.PendingTotal, r.PendingNext)
	return err
}

// subject returns the thing for which a step waits.
func subject(s *client.PendingStep) string {
	if s.Request {
		return cell("request " + s.Name)
	}
	words := []string{s.Kind}
	if s.Target != nil {
		words = append(words, s.Target.Kind+"/"+s.Target.Key)
	}
	if s.Name != "" && s.Kind != "timer" && s.Kind != "lock" {
		words = append(words, s.Name)
	}
	return line(strings.Join(words, " "), labelText(s.Label))
}

// stateOf returns the state of a step in words.
func stateOf(s *client.PendingStep) string {
	var words []string
	add := func(format string, args ...any) { words = append(words, fmt.Sprintf(format, args...)) }
	if s.Unawaited {
		add("not awaited")
	}
	switch {
	case s.Queued != nil:
		add("%s", queuedText(s.Queued))
	case s.State == answer.StateRemote:
		add("%s", remoteText(s))
	case s.Kind == "activity" && s.State == "running":
		add("attempt %d is running", s.Attempt)
	case s.Due.Equal(msg.Never.Std()):
		add("never due")
	case s.Kind == "activity" && s.State == "retrying" && !s.Due.IsZero():
		add("attempt %d starts at %s", s.Attempt, clock(s.Due))
	case s.Kind == "timer":
		add("due at %s", clock(s.Due))
	case s.Promise != "":
		add("resolve it with id %s", s.Promise)
	case s.Kind == "activity" && s.State == "queued":
		add("attempt %d waits for running attempts to end", s.Attempt)
	case s.State == "queued" && s.Ahead > 0:
		add("queued after %d inputs", s.Ahead)
	case s.State == "parked":
		add("parked: %s", s.Reason)
	case s.State == answer.StateHeld:
		add("attempt %d waits for holdfast activate", s.Attempt)
	case s.State == "no_worker":
		add("attempt %d waits for a worker of pool %s", s.Attempt, s.Reason)
	case s.State == "event":
		add("the target is applying an event")
	case s.State == "answered":
		add("the outcome is on its way to the run")
	case s.State != "":
		add("%s", s.State)
	}
	for _, h := range s.Holders {
		by := "by"
		if s.State == "no_worker" {
			by = "a slot is held by"
		}
		add("%s %s/%s since %s", by, h.Workflow, h.ID, clock(h.Since))
	}
	if s.Calls != nil {
		add("its function waits for %s/%s", s.Calls.Kind, s.Calls.Key)
	}
	if s.Heartbeat != nil {
		add("%s", heartbeatText(s.Heartbeat))
	}
	if s.LastError != nil {
		add("last error: %s", errorText(s.LastError.Code, s.LastError.Message))
	}
	return strings.Join(words, "; ")
}

// remoteText returns the state of a step that waits for another application.
func remoteText(s *client.PendingStep) string {
	text := "in application " + s.Reason
	switch {
	case (s.LastError == nil || s.Attempt == 0) && s.Due.IsZero():
		return text
	case s.LastError == nil:
		return text + "; it starts at " + clock(s.Due)
	case s.Due.IsZero():
		return fmt.Sprintf("%s; attempt %d is running, or waits for its turn", text, s.Attempt)
	}
	return fmt.Sprintf("%s; attempt %d starts at %s", text, s.Attempt, clock(s.Due))
}

// heartbeatText returns the beginning of a heartbeat's detail, with its age if that is known.
func heartbeatText(h *client.StepHeartbeat) string {
	text := "heartbeat " + cell(compact(h.Detail))
	if h.DetailBytes > 0 {
		text += fmt.Sprintf(" (%d bytes)", h.DetailBytes)
	}
	if !h.ChangedAt.IsZero() {
		text += fmt.Sprintf(", changed %v ago", ageOf(h.ChangedAt))
	}
	return text
}
