package console

import "github.com/holdfast-io/holdfast/internal/msg/answer"

// agenda is the data of the screen of schedules and timers.
type agenda struct {
	Schedules []schedule  `json:"schedules"`
	Timers    []timerList `json:"timers"`
}

type schedule struct {
	answer.Schedule
	Last *answer.Workflow `json:"last,omitempty"` // nil if it is not kept any more
}

type timerList struct {
	answer.TimerPage
	Type string `json:"type"`
}

// schedules shows the schedules and the next timers of each type, or a page of the timers with the
// parameter "type".
func (v *visit) schedules(p *page, _ []string) error {
	a := &agenda{Timers: []timerList{{Type: answer.TimerReminder}, {Type: answer.TimerStep}, {Type: answer.TimerMessage}}}
	p.Data, p.Live = a, p.Address
	rows := rowsPerGroup
	if only := p.Query.Get("type"); only != "" {
		a.Timers, rows = []timerList{{Type: only}}, rowsPerPage
	} else if err := v.api.get(v1("schedules"), a); err != nil {
		return err
	}
	for i, s := range a.Schedules {
		if s.LastRun == "" {
			continue
		}
		if err := v.api.get(set(v1("workflows", s.Workflow, s.LastRun, "steps"), "limit", 1), &a.Schedules[i].Last); v.api.ifAvailable(err) != nil {
			return err
		}
	}
	for i, list := range a.Timers {
		if err := v.api.get(set(v1("timers"), "type", list.Type, "limit", rows, "after", p.Query.Get("after")), &a.Timers[i]); err != nil {
			return err
		}
	}
	return nil
}
