package pending

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file finds the requests that an earlier program has sent on a way which this one lacks. A step does not record
// the name of its Remote, so only the stored kinds tell where else its request may be.

// retiredKinds returns the kinds that the data has and the program lacks. Each partition knows its own.
// The list ends early where one does not answer.
func retiredKinds(ctx context.Context, server Server) (kinds []string) {
	ctx, cancel := limited(ctx)
	defer cancel()

	for n, partitions := 0, 1; n < partitions; n++ {
		// No kind has this name, so the survey reads no row.
		cheapest := msg.Survey{Partition: msg.Partition(n), Subject: msg.SubjectParked, Kind: msg.RemotePrefix, Limit: 1}
		found := server.Do(ctx, cheapest.Request()).Findings
		if found == nil {
			break
		}
		partitions = found.Partitions
		for _, rule := range found.Rules {
			kinds = append(kinds, rule.Kind)
		}
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}

// addStranded adds the state of a step whose request waits at a kind without code, and reports whether it does.
func (q *query) addStranded(shown *client.PendingStep, s *step, c *Crossing) bool {
	for _, kind := range q.retired() {
		// The request has left before its kind moved to the other application.
		if kind == c.Target.Kind {
			if states := q.statesAt(c.Target, s.number); len(states) > 0 && isHalted(&states[0]) {
				q.addMessage(shown, s)
				return true
			}
		}

		name, isRemote := strings.CutPrefix(kind, msg.RemotePrefix)
		if !isRemote || strings.Contains(name, ".") {
			continue
		}
		old := msg.Remote{Name: name}
		remoteOutbox := old.RemoteOutboxOf(q.run.Workflow, c.Target)
		if c.isForRun {
			remoteOutbox = old.RemoteOutboxOfRun(c.Target)
		}
		if len(q.sharedStatesAt(remoteOutbox, s.number)) == 0 {
			continue
		}

		shown.Name = c.Handler
		shown.Target = &client.Ref{Kind: c.Target.Kind, Key: c.Target.Key}
		shown.State, shown.Reason = answer.StateRemote, name
		shown.LastError = &client.StepError{
			Code:    msg.CodeNotFound,
			Message: fmt.Sprintf("the request is stored for Remote(%q), which this program lacks: use that name again until its requests have ended", name),
		}
		return true
	}
	return false
}
