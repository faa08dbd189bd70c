package pending

import (
	"cmp"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file finds the step that fails or hangs among the many steps of a wide run.

const (
	// narrowStepsMax is the number of steps that fit on a screen, so that none has to be pointed out.
	narrowStepsMax = 20
	// searchedMax bounds the open activities that are compared. The oldest ones are, because they run first.
	searchedMax = 10_000
	// searchBatch is the number of steps in one request. It is that of the largest page.
	searchBatch = 1000
)

// Notable has the notable steps of a run.
type Notable = answer.Notable[client.PendingStep]

// IsWide reports whether a run has too many steps to see them at a glance.
func IsWide(journal []msg.Entry) bool {
	steps := 0
	for n := range journal {
		steps += len(journal[n].Steps)
	}
	return steps > narrowStepsMax
}

// notable returns the notable ones of the open steps, or nil. It adds their states to those of the page.
// A selection keeps only the steps that can be found here.
func (q *query) notable(open []step, page map[msg.StepNumber]msg.Pending) *Notable {
	states := q.activityStates(open, page)
	var failing, timed, working []step
	for _, s := range open {
		x := states[s.number]
		if isFailing(x) {
			failing = append(failing, s)
		}
		if x.Obstacle == msg.ObstacleRuns && x.Began > 0 {
			timed = append(timed, s)
		}
		if x.Obstacle == msg.ObstacleRuns || s.Kind == msg.StepChild || s.Kind == msg.StepCall {
			working = append(working, s)
		}
	}

	found := &Notable{FailingTotal: len(failing)}
	if len(failing) > 0 {
		worst := slices.MaxFunc(failing, func(a, b step) int { return cmp.Compare(severity(states[a.number]), severity(states[b.number])) })
		found.Failing = q.describeOne(worst, page)
	}
	if len(timed) > 0 {
		quietest := slices.MinFunc(timed, func(a, b step) int { return cmp.Compare(quietSince(states[a.number]), quietSince(states[b.number])) })
		found.Quietest = q.describeOne(quietest, page)
		found.QuietSince = quietSince(states[quietest.number]).Std()
	} else if len(working) > 0 {
		found.Quietest = q.describeOne(working[0], page)
	}

	if found.Failing == nil && found.Quietest == nil {
		return nil
	}
	return found
}

// activityStates returns the states of a page together with those of the other open activities, which lack their values.
func (q *query) activityStates(open []step, page map[msg.StepNumber]msg.Pending) map[msg.StepNumber]msg.Pending {
	var missing []msg.StepNumber
	for _, s := range open {
		if _, known := page[s.number]; !known && s.Kind == msg.StepActivity && len(missing) < searchedMax {
			missing = append(missing, s.number)
		}
	}
	states := maps.Clone(page)
	for steps := range slices.Chunk(missing, searchBatch) {
		reply := q.do(&msg.Request{Operation: msg.OperationPending, Target: q.run.Workflow, Holder: q.run, Steps: steps, Bare: true})
		if reply.Err != nil { // Each further request would wait for the same partition.
			break
		}
		for _, x := range reply.Pending {
			states[x.Step] = x
		}
	}
	return states
}

// describeOne describes a step, and adds its state to those of the page. It returns nil if the step has ended meanwhile.
func (q *query) describeOne(s step, page map[msg.StepNumber]msg.Pending) *client.PendingStep {
	if _, known := page[s.number]; !known {
		maps.Copy(page, q.tasks([]step{s}))
	}
	if list := q.describe([]step{s}, page); len(list) > 0 {
		return &list[0]
	}
	return nil
}

// isFailing reports whether an activity has failed before or cannot run, and has no outcome yet.
func isFailing(x msg.Pending) bool {
	return (x.Attempt > 1 && x.Obstacle != msg.ObstacleTold) || x.Obstacle == msg.ObstacleRetry || x.Obstacle == msg.ObstacleParked
}

// severity orders failing activities. A long one collects failures over days, so they count only until it advances again.
func severity(x msg.Pending) uint32 {
	if x.Began > 0 && quietSince(x) > x.Began {
		return 0
	}
	return x.Attempt
}

// quietSince returns the time of a running attempt's last new detail, or of its beginning. The start of the step
// would not do, because the step may have waited for its turn.
func quietSince(x msg.Pending) msg.Time {
	if x.Beat == nil {
		return x.Began
	}
	return max(x.Began, x.Beat.Changed)
}
