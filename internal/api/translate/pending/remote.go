package pending

import (
	"cmp"
	"fmt"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file follows the steps that wait for another application (docs/design/calls-between-applications.md#the-calling-side).

// pollerDepthsAsked bounds the search for the remote poller of a run. So many levels hold 16 million runs of one workflow.
const pollerDepthsAsked = 3

// Remotes has the other applications of a program. The zero value has none.
type Remotes struct {
	serving map[string]*msg.Remote // by the kinds that they serve
	own     map[string]*msg.Kind   // the kinds of the program, by name
}

// RemotesOf returns the applications that the kinds of a program call.
func RemotesOf(kinds []msg.Kind) (r Remotes) {
	for n := range kinds {
		to := kinds[n].Remote
		if to == nil || kinds[n].IsRemoteChild() {
			continue
		}
		if r.serving == nil {
			r = Remotes{serving: map[string]*msg.Remote{}, own: map[string]*msg.Kind{}}
		}
		for _, name := range to.Kinds {
			r.serving[name] = to
		}
	}

	for n := 0; r.own != nil && n < len(kinds); n++ {
		r.own[kinds[n].Name] = &kinds[n]
	}
	return r
}

// Crossing is the request of a step to another application.
type Crossing struct {
	To      *msg.Remote
	Target  msg.Ref // in that application
	Handler string  // empty for a child

	isForRun  bool // Target is a workflow
	awaitsEnd bool // of that run
}

// Crossing returns the request of a run's step, and reports whether the step has one for another application.
func (r Remotes) Crossing(run msg.Ref, s *msg.Step) (Crossing, bool) {
	if r.own == nil || (s.Kind != msg.StepCall && s.Kind != msg.StepSend && s.Kind != msg.StepChild) {
		return Crossing{}, false
	}

	// A remote child calls its remote outbox for the start, and sends it the cancellation.
	if k := r.own[run.Kind]; k != nil && k.IsRemoteChild() {
		c := crossingOfChild(k, run.Key)
		if s.Kind == msg.StepSend {
			c.Handler = string(client.Cancel)
		}
		return c, true
	}

	target, handler := s.Addressee()
	if k := r.own[target.Kind]; k != nil && k.IsRemoteChild() {
		return crossingOfChild(k, target.Key), true
	}

	// A child with the plain name of its workflow has begun here, before that moved.
	to := r.serving[target.Kind]
	if to == nil || s.Kind == msg.StepChild {
		return Crossing{}, false
	}
	return Crossing{To: to, Target: target, Handler: handler, isForRun: r.own[to.RemoteChildKind(target.Kind)] != nil}, true
}

func crossingOfChild(remoteChild *msg.Kind, id string) Crossing {
	return Crossing{To: remoteChild.Remote, Target: msg.Ref{Kind: msg.WorkflowOfRemoteChild(remoteChild.Name), Key: id}, isForRun: true, awaitsEnd: true}
}

// isSignal reports whether a step sends a signal or a cancellation to another application. Neither has an outcome.
func (r Remotes) isSignal(run msg.Ref, s *msg.Step) bool {
	c, crosses := r.Crossing(run, s)
	return crosses && c.isForRun && s.Kind == msg.StepSend && c.Handler != msg.HandlerRun
}

// addCrossing adds the state of a step that waits for another application.
func (q *query) addCrossing(shown *client.PendingStep, s *step, c *Crossing) {
	at, x := q.obstacleOf(s, c)

	// A simulation serves the kinds of all applications, and their own calls do not cross.
	if at.Kind == "" && !c.awaitsEnd && q.remotes.own[c.Target.Kind] != nil {
		q.addMessage(shown, s)
		return
	}

	if at.Kind == "" && !c.awaitsEnd && q.addStranded(shown, s, c) {
		return
	}

	shown.Name = c.Handler
	addState(shown, &x)

	// An operator has to resume the instance here, so the step names that one.
	if isHalted(&x) {
		shown.Target = &client.Ref{Kind: at.Kind, Key: at.Key}
		return
	}
	shown.Target = &client.Ref{Kind: c.Target.Kind, Key: c.Target.Key}
	shown.State, shown.Reason = answer.StateRemote, c.To.Name
	if x.Err == nil { // The attempts of a remote poller that works mean nothing for the step.
		shown.Attempt = 0
	}
}

func isHalted(x *msg.Pending) bool {
	return x.Obstacle == msg.ObstacleParked || x.Obstacle == msg.ObstaclePaused
}

// obstacleOf follows a request on its way, and returns the first instance that holds it up, with its state. If none
// does, it returns the last one that it has found, or zero.
func (q *query) obstacleOf(s *step, c *Crossing) (at msg.Ref, state msg.Pending) {
	look := func(next msg.Ref) (found bool) {
		states := q.sharedStatesAt(next, s.number)
		if len(states) > 0 {
			at, state = next, states[0]
		}
		return len(states) > 0
	}
	isHeldUp := func() bool { return state.Err != nil || isHalted(&state) || state.Obstacle == msg.ObstacleTime }

	if !c.isForRun {
		look(c.To.RemoteOutboxOf(q.run.Workflow, c.Target))
		return at, state
	}

	if s.Kind == msg.StepChild {
		at = msg.Ref{Kind: c.To.RemoteChildKind(c.Target.Kind), Key: c.Target.Key}
		for _, x := range q.statesAt(at, s.number) {
			state = x
		}
	}
	if !isHeldUp() {
		look(c.To.RemoteOutboxOfRun(c.Target))
	}

	// A full remote poller has passed the run on, and may have vanished since. All pollers of a workflow fail alike.
	for depth := 0; c.awaitsEnd && !isHeldUp() && depth < pollerDepthsAsked; depth++ {
		if look(c.To.RemotePollerOf(c.Target, depth)) {
			break
		}
	}
	return at, state
}

// sharedStatesAt is statesAt for a remote outbox or remote poller, which has one state for all steps. It asks each only once.
func (q *query) sharedStatesAt(at msg.Ref, number msg.StepNumber) []msg.Pending {
	states, asked := q.shared[at]
	if asked {
		return states
	}
	if q.shared == nil {
		q.shared = map[msg.Ref][]msg.Pending{}
	}
	q.shared[at] = q.statesAt(at, number)
	return q.shared[at]
}

// remoteLink returns the last link of a chain that leaves the application. It has no target, which would be looked up here.
func remoteLink(s *client.PendingStep) answer.CauseLink {
	text := fmt.Sprintf("%s/%s in application %s", s.Target.Kind, s.Target.Key, s.Reason)
	if s.Name != "" {
		text = s.Name + " of " + text
	}

	if e := s.LastError; e != nil {
		text += "; last error: " + cmp.Or(msg.CauseOfUnanswered(e.Message, s.Reason), e.Code)
	} else if !s.Due.IsZero() {
		text += ", and the time of its start has not come"
	}
	return answer.CauseLink{Text: "waits for " + text, Application: s.Reason}
}
