package schedule

import (
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file points out the rules that are probably mistakes.

// noteOn returns answer.Schedule.Note for a rule.
func noteOn(repeat msg.Schedule) string {
	var notes []string
	if day := repeat.MissingDay(); day > 0 {
		notes = append(notes, fmt.Sprintf("day %d is skipped in shorter months: for their last day, use --monthly %[1]d, MonthlyIn, or %[1]dL in cron", day))
	}
	if meant, found := repeat.WeekOrWeekday(); found { // a stored rule goes on, although checkDays refuses a new one
		notes = append(notes, "it fires on each day that matches either day field: "+adviseOrdinal(meant))
	}
	return strings.Join(notes, "; ")
}

// checkDays refuses a rule that reads like "the first Monday", but fires on about ten days a month.
func checkDays(repeat msg.Schedule) error {
	if meant, found := repeat.WeekOrWeekday(); found {
		return fmt.Errorf("%.100q would fire on each day that matches either day field: %s", repeat.Cron, adviseOrdinal(meant))
	}
	return nil
}

func adviseOrdinal(meant string) string {
	return "for one weekday of each month, write * as the day of the month, and " + meant + " as the day of the week"
}
