package msg

import (
	"encoding/hex"
	"strconv"
	"strings"
	"time"
)

// This file has the nouns of calls between applications. It begins with the stored names of the kinds through which an application
// calls another one (docs/design/calls-between-applications.md#the-calling-side). Package courier has their code.

// RemotePrefix begins the names of those kinds, and of their activities.
const RemotePrefix = "remote."

// HandlerRequest gives a request for the other application to a remote outbox. It is also a signal of each remote child, which the
// engine passes on to the remote outbox.
const HandlerRequest = "request"

// RemotePage is the page of the guide that errors name.
const RemotePage = "docs/guide/how-to/remote.md"

// Remote describes another application.
type Remote struct {
	Name  string   // it has no dot
	Kinds []string // that it serves
}

// RemoteOutboxKind returns the kind of the remote outboxes and remote pollers.
func (r *Remote) RemoteOutboxKind() string { return RemotePrefix + r.Name }

// RemoteChildKind returns the kind of the children that stand for the runs of a workflow.
func (r *Remote) RemoteChildKind(workflow string) string {
	return r.RemoteOutboxKind() + "." + workflow
}

// RemoteOutboxOf returns the remote outbox for the requests of a sender to an entity or machine.
func (r *Remote) RemoteOutboxOf(sender, target Ref) Ref {
	sum := FingerprintOf("ferry", sender.Kind, sender.Key, target.Kind, target.Key)
	return Ref{Kind: r.RemoteOutboxKind(), Key: target.Kind + "-" + hex.EncodeToString(sum[:])}
}

// RemoteOutboxOfRun returns the remote outbox for the id of a workflow. All senders share it, so that no signal passes a start.
func (r *Remote) RemoteOutboxOfRun(run Ref) Ref { return r.RemoteOutboxOf(Ref{}, run) }

// pollersPerLevel is the number of first remote pollers of a workflow, and of those to which a full one passes waits on.
const pollersPerLevel = 32

// RemotePollerDepthMax is the last depth of RemotePollerOf. Each takes a byte of the hash.
const RemotePollerDepthMax = len(Fingerprint{}) - 1

// RemotePollerOf returns a remote poller that may wait for a run. The one of depth 0 does, unless it is full.
func (r *Remote) RemotePollerOf(run Ref, depth int) Ref {
	sum := FingerprintOf("lookout", run.Key)
	key := []string{run.Kind, "waits"}
	for _, b := range sum[:depth+1] {
		key = append(key, strconv.Itoa(int(b%pollersPerLevel)))
	}
	return Ref{Kind: r.RemoteOutboxKind(), Key: strings.Join(key, "-")}
}

// WorkflowOfRemoteChild returns the workflow for which a kind with the name of a remote child stands. It returns any other kind as it is.
func WorkflowOfRemoteChild(kind string) string {
	if rest, isRemote := strings.CutPrefix(kind, RemotePrefix); isRemote {
		if _, workflow, isRemoteChild := strings.Cut(rest, "."); isRemoteChild {
			return workflow
		}
	}
	return kind
}

// IsRemoteChild reports whether the runs of a kind stand for those of another application.
func (k *Kind) IsRemoteChild() bool { return k.Remote != nil && k.Form == FormWorkflow }

// IsClosed reports whether only the program's own code may send messages to a kind. A message to a kind with
// Remote would use the program's login at the other application.
func (k *Kind) IsClosed() bool { return k.Remote != nil || k.Hidden() }

// ClosedKind returns the error of a client's request to a kind with Remote.
func ClosedKind(kind string) *Error {
	return Errorf(CodeDenied, "%s takes requests only from the code of this application: call the other application itself", kind)
}

// RestartOfRemoteChild returns the error of a restart of a remote child.
func RestartOfRemoteChild(run Ref) *Error {
	return Errorf(CodeDenied, "%s is only the copy of a child in another application: restart its parent with --restart-children", run)
}

// Serial tells a workflow's message from all others of its run to the same target and handler. It is not stored.
// The zero value means none.
type Serial struct {
	Count uint32 // from 1, among the messages with the same Undo
	Undo  uint32 // 0 outside of compensations and cleanups; else 1 plus the messages to the target before the steps that it undoes
	Heard uint32 // the checksum of the signals and promises that have led to it
}

// With the nouns below, a request that waits for another application makes room for others
// (docs/design/calls-between-applications.md#slots-and-retries).
//
//	first attempt, in a slot of its node ──no answer──▶ hidden queue ──permit──▶ attempt ──no answer──▶ pause
//	                                                         ▲──────────────────────────────────────────┘

const (
	// RemoteSlots bounds the first attempts that a node has open at one application. Without it, a burst would let all
	// remote outboxes send at once.
	RemoteSlots = 512
	// RemoteSlotTime is the time for which a first attempt keeps a slot that others want, and for which it waits for one.
	// It is far above a usual answer, and is the longest delay that waiting requests cause a new one.
	RemoteSlotTime = 2 * time.Second
	// RemotePermits is the concurrency of the queue of an application, and so bounds the further attempts of all nodes.
	RemotePermits = 512
)

// CodeUnsent is the code of the error of a remote outbox's first attempt that has got no slot. No other failed attempt has it.
const CodeUnsent = CodeResourceExhausted

// remoteQueuePrefix begins the name of the hidden queue of an application. No queue of the code has a colon in its name.
const remoteQueuePrefix = "remote:"

// Queue returns the name of the hidden queue for the repeats of requests to the application.
func (r *Remote) Queue() string { return remoteQueuePrefix + r.Name }

// IsRemoteQueue reports whether a name is that of such a queue.
func IsRemoteQueue(name string) bool { return strings.HasPrefix(name, remoteQueuePrefix) }

// VerbDeliver follows the kind of the remote outboxes and a dot, in the stored name of the activity that sends a request.
const VerbDeliver = "deliver"

// IsRemoteRepeat reports whether the attempts of a task take the permits of such a queue.
func (t *Task) IsRemoteRepeat() bool { return t.Claim != nil && IsRemoteQueue(t.Claim.Queue) }

// The nouns below describe starts that other applications name by their idempotency keys
// (docs/design/calls-between-applications.md#the-called-side).
//
// The reply to OperationAwait has the ends in Keys and Workflows. They have no fields of their own, because each call
// copies a Reply.

// NamedStart names a start by the id of its run and its idempotency key.
type NamedStart struct{ ID, Key string }

// EndsBytesMax is the size after which a reply to OperationAwait gets no further end. The caller asks again for the others.
const EndsBytesMax = 1 << 20

// StartEnd is the outcome of a start that is not pending.
type StartEnd struct {
	ID, Key string
	Known   bool // false: neither its answer nor a run that it owns is kept
	Own     bool // it has begun the present run of its id
	Output  Payload
	Err     *Error

	// The run's Workflow.FarSentAt, if the start has met it ended, and its sender's id had begun it. Otherwise it is 0.
	OldSentAt Time
}

// Size returns the bytes of the values in an end.
func (e *StartEnd) Size() int { return len(e.ID) + len(e.Key) + len(e.Output.Body) + e.Err.Size() }

// AddEnd adds an end to the reply to OperationAwait.
func (r *Reply) AddEnd(e StartEnd) {
	run := new(Workflow)
	if e.Known {
		run = EndedWith(e.Output, e.Err)
	}
	run.Joined = !e.Own
	run.FarSentAt = e.OldSentAt

	r.Keys = append(r.Keys, e.Key+"\n"+e.ID) // An idempotency key is one line.
	r.Workflows = append(r.Workflows, run)
}

// HasEnds reports whether the reply to OperationAwait has an end.
func (r *Reply) HasEnds() bool { return len(r.Keys) > 0 }

// TakeEnds removes and returns the ends of the reply to OperationAwait.
func (r *Reply) TakeEnds() []StartEnd {
	ends := make([]StartEnd, len(r.Workflows))
	for n, run := range r.Workflows {
		key, id, _ := strings.Cut(r.Keys[n], "\n")
		ends[n] = StartEnd{ID: id, Key: key, Known: run.Status.Ended(), Own: !run.Joined, Output: run.Output, Err: run.Err}
		ends[n].OldSentAt = run.FarSentAt
	}
	r.Keys, r.Workflows = nil, nil
	return ends
}

// Unavailable returns the number of starts in a request with OperationAwait whose partitions have not answered.
func (r *Reply) Unavailable() int { return int(r.Version) }

// SetUnavailable sets the result of Unavailable.
func (r *Reply) SetUnavailable(starts int) { r.Version = Index(starts) }

// SparedReply returns the reply to the cancellation of a pending start that has only joined its run.
func SparedReply() Reply {
	return Reply{Found: true, Workflow: &Workflow{Status: WorkflowRunning, Joined: true}}
}

// IsSpared reports whether the reply to OperationCancel is SparedReply.
func (r *Reply) IsSpared() bool { return r.Workflow != nil && r.Workflow.Joined }
