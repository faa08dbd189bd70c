package cli

import (
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// printNotable passes a row for each notable step of a wide run to a function. The steps may be nil.
func printNotable(row func(name, value string), n *answer.Notable[client.PendingStep]) {
	if n == nil {
		return
	}
	step := func(name string, s *client.PendingStep, note string) {
		row(name, fmt.Sprintf("%s %s%s: %s", stepName(s.Step), subject(s), note, reason(stateOf(s))))
	}
	if n.Failing != nil {
		step("failing", n.Failing, oneOf(n.FailingTotal))
	}
	switch {
	case n.Quietest == nil:
	case n.QuietSince.IsZero():
		step("oldest", n.Quietest, "")
	default:
		step("quietest", n.Quietest, fmt.Sprintf(" (for %v)", ageOf(n.QuietSince)))
	}
	if n.LastFailed > 0 {
		row("last failed", fmt.Sprintf("%s%s, which --before %d shows", stepName(n.LastFailed), oneOf(n.FailedTotal), n.LastFailed+1))
	}
}

func oneOf(total int) string {
	if total == 1 {
		return ""
	}
	return fmt.Sprintf(" (one of %d)", total)
}

// ageOf returns the time since an event on the server, whose clock may be ahead.
func ageOf(t time.Time) time.Duration { return max(time.Since(t), 0).Round(time.Second) }
