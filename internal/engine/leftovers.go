package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/ordered"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// leftover is a timer or an activity of a run that has ended. A run may have any number of
// them, and a command must not take long. So the command that ends the run stops the first
// ones, and ticks stop the others. A timer that fires before that does nothing, because its
// reminder or task does not exist any more.
type leftover struct {
	timer *timer
	task  *task     // nil: the timer of a reminder
	i     *instance // of the task
}

// leftoverBatch bounds the leftovers that one command stops, in less than a microsecond
// each.
const leftoverBatch = 1024

// dropReminders deletes all reminders of an instance.
func (p *Partition) dropReminders(i *instance) {
	i.noteDropped()
	dropped := i.owned.reminders
	i.owned.reminders = ordered.Table[reminderName, *reminder]{}
	for r := range dropped.All() {
		if r.timer != nil {
			p.leftovers.Push(leftover{timer: r.timer})
		}
	}
	p.stopLeftovers()
}

// dropTasks deletes the tasks of a run that has ended. Tasks of handlers stay.
func (p *Partition) dropTasks(i *instance) {
	i.noteDropped()
	all := i.owned.tasks
	i.owned.tasks = ordered.Table[msg.TaskName, *task]{}
	for t := range all.All() {
		if !endsWithRun(&t.Task) {
			i.owned.tasks.Put(t.Name(), t)
			continue
		}
		p.stats.Tasks--
		if t.timer != nil || t.running || t.ticket != nil || t.waiter != nil {
			p.leftovers.Push(leftover{timer: t.timer, task: t, i: i})
		}
	}
	p.stopLeftovers()
}

// stopLeftovers stops up to leftoverBatch leftovers.
func (p *Partition) stopLeftovers() {
	for range min(leftoverBatch, p.leftovers.Len()) {
		if l := p.leftovers.Pop(); l.task != nil {
			activity{l.task, l.i, p}.stop()
		} else {
			p.timers.Disarm(l.timer)
		}
	}
}
