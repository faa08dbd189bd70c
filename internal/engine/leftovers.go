package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/ordered"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// leftover is an activity, or all timers, of a run that has ended. A run may have any number of
// them, and a command must not take long. So the command that ends the run stops the first
// ones, and ticks stop the others. A timer that fires before that does nothing, because its
// reminder or task does not exist any more.
type leftover struct {
	reminders ordered.Table[reminderName, *reminder] // at least one, or there is a task
	task      *task
	i         *instance // of the task
}

// leftoverBatch bounds the timers and activities that one command stops, in less than a microsecond
// each.
const leftoverBatch = 1024

// dropReminders deletes all reminders of an instance.
func (p *Partition) dropReminders(i *instance) {
	i.noteDropped()
	if p.out != nil && i.owned.reminders.Len() > 0 { // a replay arms no timers
		p.leftovers.Push(leftover{reminders: i.owned.reminders})
	}
	i.owned.reminders = ordered.Table[reminderName, *reminder]{}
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
			p.leftovers.Push(leftover{task: t, i: i})
		}
	}
	p.stopLeftovers()
}

// stopLeftovers stops up to leftoverBatch timers and activities.
func (p *Partition) stopLeftovers() {
	for count := 0; count < leftoverBatch && p.leftovers.Len() > 0; count++ {
		reminders := &p.leftovers.At(0).reminders
		if r := reminders.Last(); r != nil {
			p.timers.Disarm(r.timer)
			reminders.Remove(reminderName(r.Name))
		}
		if reminders.Len() > 0 {
			continue
		}
		if l := p.leftovers.Pop(); l.task != nil {
			activity{l.task, l.i, p}.stop()
		}
	}
}
