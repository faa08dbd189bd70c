package schedule

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file points out valid rules that are probably mistakes.

// noteOn returns answer.Schedule.Note for a rule.
func noteOn(repeat msg.Schedule) string {
	var notes []string
	if day := repeat.MissingDay(); day > 0 {
		notes = append(notes, fmt.Sprintf("day %d is skipped in shorter months: for their last day, use --monthly %[1]d, MonthlyIn, or %[1]dL in cron", day))
	}
	if meant, found := repeat.WeekOrWeekday(); found {
		notes = append(notes, "it fires on each day that matches either day field: "+adviseOrdinal(meant))
	}
	return strings.Join(notes, "; ")
}

func adviseOrdinal(meant string) string {
	return "for one weekday of each month, write * as the day of the month, and " + meant + " as the day of the week"
}

// Adviser logs a warning about such a rule, once for each workflow. The zero value is ready, and is safe for concurrent use.
type Adviser struct {
	warned sync.Map // by workflow, or by a service's handler without its key
}

// Review examines the rule after a turn that has stored it, or has declared it at the start of a server.
func (a *Adviser) Review(ctx context.Context, t *msg.Turn, o *msg.Outcome) {
	setsRule := t.Message.Handler == program.SchedulePut || t.Message.Handler == handlerKeep
	if !setsRule || o.Err != nil || o.Delete {
		return
	}

	root := t.State.Root.Body
	if o.Root != nil {
		root = o.Root.Body
	}
	state, _ := DecodeState(root) // the turn reports an invalid one, which has no rule
	meant, found := repeatOf(state.Rule).WeekOrWeekday()
	if !found {
		return
	}

	workflow, id := SplitKey(t.Message.Target.Key)
	subject := workflow
	if address, err := invoke.ParseAddress(workflow); err == nil {
		subject = HandlerPrefix(address)
	}
	if _, known := a.warned.LoadOrStore(subject, true); !known {
		program.Advice(ctx).WarnContext(ctx, "a cron rule names a week and a weekday, and fires on each day that matches either",
			"kind", workflow, "schedule", id, "rule", state.Rule, "cure", adviseOrdinal(meant))
	}
}
