package msg

import "time"

// This file has the properties of operations, and the preconditions and times of their requests.

// Scope is the sort of target that an operation has. It decides how a node checks a request, and
// which partitions get it.
type Scope uint8

// The scopes.
const (
	ScopeEntity     Scope = iota + 1 // the entity Target, or a workflow if the request has a Mode
	ScopeWorkflow                    // the workflow Target
	ScopeInstance                    // Target is an entity or a workflow, even of a kind that the program has lost
	ScopeKind                        // the kind of Target, in all partitions
	ScopeAll                         // all kinds, in all partitions
	ScopeInvocation                  // the result or dead letter Invocation
	ScopeEvent                       // the entities Refs
	ScopeLock                        // the lock on Target, whose kind may be an affinity
	ScopeSteps                       // the steps of a run that Target knows
	ScopeSurvey                      // the partition that Survey names
	ScopeStarts                      // the runs of the workflow Target.Kind that Starts names, each in its partition
	ScopeNone                        // no client sends it: only nodes do
)

// properties is a set of properties of an operation. The methods of Operation explain them.
type properties uint8

const (
	needsIdentity properties = 1 << iota
	needsRoom
	runsHandler
	worksOnViews
	onlyReads
)

// operations has a row for each operation. Metrics show the names.
var operations = [OperationCount]struct {
	name       string
	scope      Scope
	properties properties
}{
	OperationCall:        {"call", ScopeEntity, runsHandler | needsIdentity},
	OperationSubmit:      {"submit", ScopeEntity, runsHandler | needsIdentity},
	OperationPeek:        {"peek", ScopeEntity, runsHandler | onlyReads},
	OperationInspect:     {"inspect", ScopeEntity, worksOnViews | onlyReads},
	OperationExists:      {"exists", ScopeEntity, worksOnViews | onlyReads},
	OperationDelete:      {"delete", ScopeEntity, needsIdentity | needsRoom},
	OperationReminders:   {"reminders", ScopeEntity, worksOnViews | onlyReads},
	OperationList:        {"list", ScopeKind, worksOnViews | onlyReads},
	OperationResult:      {"result", ScopeInvocation, onlyReads},
	OperationParked:      {"parked", ScopeAll, onlyReads},
	OperationResume:      {"resume", ScopeInstance, needsIdentity},
	OperationSkip:        {"skip", ScopeInstance, needsIdentity},
	OperationDeadLetters: {"dead_letters", ScopeAll, onlyReads},
	OperationRedeliver:   {"redeliver", ScopeInvocation, needsRoom},
	OperationDiscard:     {"discard", ScopeInvocation, 0},
	OperationDescribe:    {"describe", ScopeWorkflow, onlyReads},
	OperationHistory:     {"history", ScopeWorkflow, onlyReads},
	OperationCancel:      {"cancel", ScopeWorkflow, needsIdentity},
	OperationTerminate:   {"terminate", ScopeWorkflow, needsIdentity},
	OperationPause:       {"pause", ScopeWorkflow, needsIdentity},
	OperationRestart:     {"restart", ScopeWorkflow, needsIdentity | needsRoom},
	OperationResolve:     {"resolve", ScopeWorkflow, needsIdentity | needsRoom},
	OperationRaise:       {"raise", ScopeEvent, needsIdentity | needsRoom},
	OperationLocks:       {"locks", ScopeAll, onlyReads},
	OperationRelease:     {"release", ScopeLock, 0},
	OperationPending:     {"pending", ScopeSteps, onlyReads},
	OperationSurvey:      {"survey", ScopeSurvey, onlyReads},
	OperationRetryStep:   {"retry_step", ScopeEntity, needsIdentity}, // always has a Mode
	OperationFailStep:    {"fail_step", ScopeEntity, needsIdentity},  // always has a Mode
	OperationWatch:       {"watch", ScopeEntity, worksOnViews | onlyReads},
	OperationDetails:     {"details", ScopeEntity, worksOnViews | onlyReads},
	OperationCheck:       {"check", ScopeNone, 0},
	OperationAccept:      {"accept", ScopeEntity, 0}, // always has a Mode
	OperationProgress:    {"progress", ScopeWorkflow, onlyReads},
	OperationFind:        {"find", ScopeSurvey, onlyReads},
	OperationViews:       {"views", ScopeSurvey, 0},
	OperationWaiting:     {"waiting", ScopeSurvey, onlyReads},
	OperationEnd:         {"end", ScopeInstance, 0},
	OperationCompact:     {"compact", ScopeSurvey, 0},
	OperationErase:       {"erase", ScopeInstance, 0}, // each step may be repeated
	OperationInventory:   {"inventory", ScopeSurvey, onlyReads},
	OperationAsk:         {"ask", ScopeWorkflow, runsHandler | needsIdentity},
	OperationAnswer:      {"answer", ScopeWorkflow, onlyReads},
	OperationSetEdition:  {"set_edition", ScopeWorkflow, 0},
	OperationTryEdition:  {"try_edition", ScopeWorkflow, 0},
	OperationOpenStream:  {"open_stream", ScopeInstance, 0},
	OperationRebuild:     {"rebuild", ScopeNone, 0},
	OperationFrontend:    {"frontend", ScopeNone, 0},
	OperationAwait:       {"await", ScopeStarts, onlyReads},
	OperationActivate:    {"activate", ScopeSurvey, 0},
	OperationHeld:        {"held", ScopeSurvey, 0},
}

// Name returns the name of the operation. Like the other methods, it panics unless o is below
// OperationCount.
func (o Operation) Name() string { return operations[o].name }

// Scope returns the sort of target that the operation has.
func (o Operation) Scope() Scope { return operations[o].scope }

// IsList reports whether the reply is a page of a list, merged from all partitions.
func (o Operation) IsList() bool { return o.Scope() == ScopeKind || o.Scope() == ScopeAll }

// NeedsIdentity reports whether a request gets an Identity before it is repeated, so that it
// changes nothing twice. With RunsHandler, the handler may make that unnecessary.
func (o Operation) NeedsIdentity() bool { return operations[o].properties&needsIdentity != 0 }

// NeedsRoom reports whether every request is new work, which a full disk refuses. With
// RunsHandler, the mode of the handler decides.
func (o Operation) NeedsRoom() bool { return operations[o].properties&needsRoom != 0 }

// RunsHandler reports whether a request names a handler of its target.
func (o Operation) RunsHandler() bool { return operations[o].properties&runsHandler != 0 }

// WorksOnViews reports whether the target may be a view of a hidden kind, which callers can
// only list and inspect.
func (o Operation) WorksOnViews() bool { return operations[o].properties&worksOnViews != 0 }

// OnlyReads reports whether no request with the operation changes anything.
func (o Operation) OnlyReads() bool { return operations[o].properties&onlyReads != 0 }

// With a precondition, a request names the target that its caller has seen
// (docs/design/console.md#an-action-names-what-its-question-showed).

// RunReplaced returns the refusal of a request that names another run than the present one.
func RunReplaced(target Ref, named, present Index) *Error {
	return Errorf(CodeConflict, "run %d of %s was replaced: look at run %d first", named, target, present)
}

// HasTimes reports whether the request depends on the clock of the node that has it.
func (r *Request) HasTimes() bool { return r.Deadline|r.NotBefore|r.At != 0 }

// ChangeClock converts the times of a request from one clock to another, given their readings at one moment. The
// rest of a timeout or of a delay keeps its length, and At stays the date that it names.
func (r *Request) ChangeClock(from, to Time) {
	difference := time.Duration(to - from)
	if r.Deadline != 0 {
		r.Deadline = max(1, r.Deadline.Add(difference)) // 0 would mean no deadline
	}
	if r.NotBefore > r.At {
		r.NotBefore = max(1, r.NotBefore.Add(difference))
	}
	if r.At > to { // it may have passed by the first clock
		r.NotBefore = max(r.NotBefore, r.At)
	}
}
