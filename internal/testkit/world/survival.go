package world

import "github.com/holdfast-io/holdfast/internal/msg"

// This file ends the row of crashes of an attempt that has no outcome, as package activity does.

// noteProgress follows each heartbeat.
func (a *activities) noteProgress(one *attempt, detail msg.Payload) {
	isNew := string(detail.Body) != one.detail
	one.detail = string(detail.Body)
	if !isNew || one.survived || !one.resumption.Resumes() || one.time.elapsed() < msg.SurviveAfter {
		return
	}
	one.survived = true
	one.place.ForgetDeaths()
	a.group.process.ledger.Survive(one.run.Fingerprint())
	a.reportSurvival(one.run)
}

func (a *activities) reportSurvival(r *msg.TaskRun) {
	if r.Blamed {
		a.group.command(r.Partition, msg.Command{Kind: msg.CommandHeartbeat, Task: r.Survival()})
	}
}

// unmarkAll removes the marks of the attempts. It frees no place, so the order does not matter.
func (a *activities) unmarkAll() {
	for _, one := range a.current {
		one.place.Clear()
		if a.group.process.node != nil && one.clear != nil {
			one.clear()
		}
	}
}
