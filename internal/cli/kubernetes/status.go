package kubernetes

import (
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/kube"
)

// The values of status.summary.
const (
	summaryReady    = "Ready"    // all pods are of the current spec, and ready
	summaryWaiting  = "Waiting"  // for pods, or for the API server
	summaryStopped  = "Stopped"  // spec.replicas is 0
	summaryConflict = "Conflict" // another object has the name of a child
	summaryFailed   = "Failed"   // a child or a pod was refused, or a rollout is stuck
)

var summaries = []string{summaryReady, summaryWaiting, summaryStopped, summaryConflict, summaryFailed}

// status is that of a StatefulService. It omits no member, so that a merge patch replaces all.
type status struct {
	Summary            string      `json:"summary"`
	Message            string      `json:"message"`
	Replicas           int         `json:"replicas"`
	ReadyReplicas      int         `json:"readyReplicas"`
	Selector           string      `json:"selector"`
	App                string      `json:"app"`
	Ignored            []string    `json:"ignored"`
	ObservedGeneration int64       `json:"observedGeneration"`
	Conditions         []condition `json:"conditions"`
}

type condition struct {
	Type               string `json:"type"`
	Status             string `json:"status"`
	Reason             string `json:"reason"`
	Message            string `json:"message"`
	ObservedGeneration int64  `json:"observedGeneration"`
	LastTransitionTime string `json:"lastTransitionTime"`
}

// observed has the members of a stored child that the controller reads. The other kinds than Deployment have only Metadata.
type observed struct {
	Metadata kube.Metadata
	Spec     struct {
		Replicas int
		Paused   bool
	}
	Status struct {
		ObservedGeneration                       int64
		Replicas, UpdatedReplicas, ReadyReplicas int
		Conditions                               []condition
	}
}

// rollout returns summaryReady if a Deployment has only the pods that it wants, and all are ready. Otherwise it
// also returns the reason.
func (d observed) rollout() (summary, message string) {
	name, now, want := "Deployment "+d.Metadata.Name, d.Status, d.Spec.Replicas
	if now.ObservedGeneration < d.Metadata.Generation {
		return summaryWaiting, name + " has changed, and its rollout has not begun"
	}
	if now.Replicas == want && now.UpdatedReplicas == want && now.ReadyReplicas == want {
		return summaryReady, ""
	}
	summary = summaryWaiting
	message = fmt.Sprintf("%s wants %d pods and has %d: %d up to date, %d ready", name, want, now.Replicas, now.UpdatedReplicas, now.ReadyReplicas)
	for _, c := range now.Conditions {
		switch {
		case c.Type == "ReplicaFailure" && c.Status == "True":
			return summaryFailed, name + " cannot make its pods: " + c.Message
		case c.Reason == "ProgressDeadlineExceeded":
			summary = summaryFailed
			message += "; it makes no progress: see the events and logs of its pods"
		}
	}
	if d.Spec.Paused {
		message += "; its rollout is paused"
	}
	return summary, message
}

// statusOf returns the status after an attempt to change the children, which has ended with err.
func (s *statefulService) statusOf(c *children, err error) status {
	function, extra := c.function.seen.Status, c.extra.seen.Status
	now := status{
		Replicas: function.Replicas + extra.Replicas, ReadyReplicas: function.ReadyReplicas + extra.ReadyReplicas,
		Selector: labelService + "=" + s.Metadata.Name, App: s.app(), ObservedGeneration: s.Metadata.Generation,
	}
	if ignored := s.ignored(); len(ignored) > 0 {
		now.Ignored = ignored
	}
	now.Summary, now.Message = s.summary(c, err)
	ready := condition{"Ready", "False", now.Summary, now.Message, now.ObservedGeneration, time.Now().UTC().Format(time.RFC3339)}
	if now.Summary == summaryReady {
		ready.Status = "True"
	}
	for _, old := range s.Status.Conditions {
		if old.Type == ready.Type && old.Status == ready.Status {
			ready.LastTransitionTime = old.LastTransitionTime
		}
	}
	now.Conditions = []condition{ready}
	return now
}

func (s *statefulService) summary(c *children, err error) (summary, message string) {
	switch {
	case errors.Is(err, errForeign):
		return summaryConflict, err.Error()
	case kube.IsPassing(err):
		return summaryWaiting, err.Error()
	case err != nil:
		return summaryFailed, err.Error()
	}

	summary, message = c.function.seen.rollout()
	if !s.isIdle() {
		if summary == summaryReady && s.replicas() == 0 {
			return summaryStopped, "spec.replicas is 0"
		}
		return summary, message
	}

	// The worst Deployment decides. One that does not exist wants no pods, and so is ready.
	// The extra one comes first, because a new proxy has no function until those pods are ready.
	for _, other := range []observed{c.extra.seen, c.proxy.seen} {
		ofOther, aboutOther := other.rollout()
		if summary == summaryReady || (summary == summaryWaiting && ofOther == summaryFailed) {
			summary, message = ofOther, aboutOther
		}
	}

	if summary == summaryReady && c.function.seen.Spec.Replicas+c.extra.seen.Spec.Replicas == 0 {
		return summaryReady, "the function is idle, and starts with the next call"
	}
	return summary, message
}
