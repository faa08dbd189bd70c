package msg

import "time"

// SurviveAfter is the age from which a new heartbeat detail ends the row of crashes of an attempt that resumes. An activity
// that advances a little and then ends its process must not keep a server restarting every few seconds.
const SurviveAfter = 30 * time.Second

// Survival returns the heartbeat that ends the row of crashes of a task, although its attempt has no outcome. The attempt
// has advanced after SurviveAfter, or has returned at an orderly stop.
func (r *TaskRun) Survival() *TaskOutcome {
	return &TaskOutcome{Target: r.Target, Name: r.Task.Name(), Attempt: r.Task.Attempt, Survived: true}
}
