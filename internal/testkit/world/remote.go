package world

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// This file lets a world with several applications come to rest when a single application would: the activities that
// carry requests between them count like messages, and a wait for open runs counts like a parent's wait for its child.

// isRemotePoller reports whether a task awaits runs of another application. Its attempt lasts as long as those do.
func isRemotePoller(t *msg.Task) bool {
	return strings.HasPrefix(t.Activity, msg.RemotePrefix) && strings.HasSuffix(t.Activity, ".await") && t.Handler != ""
}

// count counts an attempt that is planned (by = 1), or has ended (-1).
func (a *activities) count(r *msg.TaskRun, by int) {
	if !isRemotePoller(&r.Task) {
		a.running += by
	}
}

// crossing describes a request or a result that is under way between two applications, or returns "".
func (w *World) crossing() string {
	var found []string
	for ref, tasks := range w.watch.account.tasks {
		for _, t := range tasks {
			isCarrier := strings.HasPrefix(ref.Kind, msg.RemotePrefix) && strings.HasPrefix(t.Activity, ref.Kind+".") && t.Handler != ""
			if isCarrier && (!isRemotePoller(t) || !w.onlyWaits(t)) {
				found = append(found, fmt.Sprintf("%s has no answer: %s", t.Activity, cmp.Or(t.Err, &msg.Error{Message: "it is under way"}).Message))
			}
		}
	}
	if len(found) == 0 {
		return ""
	}
	return slices.Min(found)
}

// onlyWaits reports whether the task of a remote poller waits for starts that are all pending.
func (w *World) onlyWaits(t *msg.Task) bool {
	var round struct {
		crossing.Question
		Workflow string `json:"workflow"`
		Looks    bool   `json:"looks"`
	}
	if json.Unmarshal(t.Input.Body, &round) != nil || round.Looks {
		return false
	}
	return !slices.ContainsFunc(round.Starts, func(s crossing.Start) bool {
		return !w.isPending(msg.Ref{Kind: round.Workflow, Key: s.ID}, s.Key)
	})
}

// isPending reports whether a remote start has no result yet. Its invocation id ends like its identity
// (docs/design/calls-between-applications.md#the-called-side).
func (w *World) isPending(run msg.Ref, key string) bool {
	identity := answers.IdentityOf(&msg.Request{Target: run, Identity: msg.Identity{IdempotencyKey: key}}, msg.HandlerRun)
	for id := range w.watch.account.pending {
		if bytes.HasSuffix(id[:], identity.ID[len(identity.ID)/2:]) {
			return true
		}
	}
	return false
}
