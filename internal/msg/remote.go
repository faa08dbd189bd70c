package msg

import (
	"encoding/hex"
	"strconv"
	"strings"
)

// This file has the stored names of the kinds through which an application calls another one (docs/adr/0230).
// Package courier has their code.

// RemotePrefix begins the names of those kinds, and of their activities.
const RemotePrefix = "remote."

// HandlerRequest gives a request for the other application to a ferry. It is also a signal of each deputy, which the
// engine passes on to the ferry.
const HandlerRequest = "request"

// RemotePage is the page of the guide that errors name.
const RemotePage = "docs/guide/how-to/remote.md"

// Remote describes another application.
type Remote struct {
	Name  string   // it has no dot
	Kinds []string // that it serves
}

// FerryKind returns the kind of the ferries and lookouts.
func (r *Remote) FerryKind() string { return RemotePrefix + r.Name }

// DeputyKind returns the kind of the children that stand for the runs of a workflow.
func (r *Remote) DeputyKind(workflow string) string { return r.FerryKind() + "." + workflow }

// FerryOf returns the ferry for the requests of a sender to an entity or machine.
func (r *Remote) FerryOf(sender, target Ref) Ref {
	sum := FingerprintOf("ferry", sender.Kind, sender.Key, target.Kind, target.Key)
	return Ref{Kind: r.FerryKind(), Key: target.Kind + "-" + hex.EncodeToString(sum[:])}
}

// FerryOfRun returns the ferry for the id of a workflow. All senders share it, so that no signal passes a start.
func (r *Remote) FerryOfRun(run Ref) Ref { return r.FerryOf(Ref{}, run) }

// lookoutsPerLevel is the number of first lookouts of a workflow, and of those to which a full one passes waits on.
const lookoutsPerLevel = 32

// LookoutDepthMax is the last depth of LookoutOf. Each takes a byte of the hash.
const LookoutDepthMax = len(Fingerprint{}) - 1

// LookoutOf returns a lookout that may wait for a run. The one of depth 0 does, unless it is full.
func (r *Remote) LookoutOf(run Ref, depth int) Ref {
	sum := FingerprintOf("lookout", run.Key)
	key := []string{run.Kind, "waits"}
	for _, b := range sum[:depth+1] {
		key = append(key, strconv.Itoa(int(b%lookoutsPerLevel)))
	}
	return Ref{Kind: r.FerryKind(), Key: strings.Join(key, "-")}
}

// WorkflowOfDeputy returns the workflow for which a kind with the name of a deputy stands. It returns any other kind as it is.
func WorkflowOfDeputy(kind string) string {
	if rest, isRemote := strings.CutPrefix(kind, RemotePrefix); isRemote {
		if _, workflow, isDeputy := strings.Cut(rest, "."); isDeputy {
			return workflow
		}
	}
	return kind
}

// IsDeputy reports whether the runs of a kind stand for those of another application.
func (k *Kind) IsDeputy() bool { return k.Remote != nil && k.Form == FormWorkflow }

// IsClosed reports whether only the program's own code may send messages to a kind. A message to a kind with
// Remote would use the program's login at the other application.
func (k *Kind) IsClosed() bool { return k.Remote != nil || k.Hidden() }

// ClosedKind returns the error of a client's request to a kind with Remote.
func ClosedKind(kind string) *Error {
	return Errorf(CodeDenied, "%s takes requests only from the code of this application: call the other application itself", kind)
}

// RestartOfDeputy returns the error of a restart of a deputy.
func RestartOfDeputy(run Ref) *Error {
	return Errorf(CodeDenied, "%s is only the copy of a child in another application: restart its parent with --restart-children", run)
}

// Serial tells a workflow's message from all others of its run to the same target and handler. It is not stored.
// The zero value means none.
type Serial struct {
	Count uint32 // from 1, among the messages with the same Undo
	Undo  uint32 // 0 outside of compensations and cleanups; else 1 plus the messages to the target before the steps that it undoes
	Heard uint32 // the checksum of the signals and promises that have led to it
}
