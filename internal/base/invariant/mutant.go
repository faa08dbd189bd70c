package invariant

// Mutant is a bug that a test can plant in production code, to show that other
// tests find it. Without the build tag "invariants" no mutant can be planted.
type Mutant int32

// The mutants. The comment at each names the package and describes the bug.
const (
	None                Mutant = iota
	SkipDeduplication          // engine: a message is consumed twice
	HighWaterMark              // engine: one mark stands for the set of consumed messages
	DropOutbox                 // engine: a message is missing in an outbox after a start
	DoubleFire                 // engine: a reminder fires twice
	EarlyFire                  // engine: a reminder fires before it is due
	ForgetAnswers              // engine: remembered answers are lost at a start
	DeliverBeforeAppend        // loop: effects leave before their record is in the buffer
	ReleaseEarly               // loop: a reply leaves before its record is durable
	PerformEarly               // loop: an activity begins before its request is durable
	StepEarly                  // loop: a turn that has to wait for the log begins at once
	HideUnsettled              // loop: a turn is not told that earlier results are not durable
	ApplyPastHole              // recovery: the log is trimmed too far, and missing records are ignored
	UnsortedLocks              // engine: keys are locked in the order in which they are named
	EventWithoutAbort          // engine: an event is applied although one entity refused it
	IgnoreDeadlocks            // engine: runs that wait for each other are not searched for
	ReverseDeferred            // engine: deferred messages are offered in reverse order
	SplitGroups                // workflow: re-execution delivers the entries of a group one by one
	CompareBytes               // workflow: the inputs of steps are compared as bytes
	MissEarlyEnd               // workflow: an end within the last entry of a journal is not noticed
	TrustCache                 // embedded: bytes read from the page cache count as durable
	SkipChecksum               // embedded: the checksums in a checkpoint are not checked
	TrustSeal                  // embedded: a seal read from the page cache counts as durable
	AcceptTornFrame            // embedded: the checksum of a frame is not checked
	AcceptStaleFrame           // embedded: frames of an earlier use of a file are accepted
	CutDamage                  // embedded: damage at the end of the log is cut off like a torn frame
	WriteAfterFailure          // embedded: a failed write or sync does not poison the log
	AcceptOldEpoch             // embedded: writers of older epochs are accepted
	IgnoreFullDisk             // embedded: new work is accepted although the disk is full
	KeepMarks                  // embedded: an orderly end does not zero the marks
	SkipNotes                  // embedded: the newest durable frame is not noted
	PublishOneByOne            // embedded: a list of checkpoints is not published at once
	DepartEarly                // loop: a message leaves for another log group before it is durable
	AckEarly                   // loop: the same with an acknowledgement
	SkipWant                   // loop: the committer does not know that a message waits for its frame
	SplitTie                   // joint: the frames of tied log groups are stored one by one
	OutliveTie                 // joint: a log group goes on when one that is tied to it is lost
	OutgrowTie                 // joint: a log group is tied to records that its next frame will lack
	SkipResend                 // relay: messages are not sent again to a new owner
	KeepRoute                  // relay: nothing is sent again after a connection broke
	ForgetDropped              // relay: messages that a full link has dropped are not sent again
	IgnoreLease                // relay: replies leave without a lease
	TrustLateBeat              // relay: a beat releases held replies although its lease has ended
	SkipIdentity               // relay: a request is repeated at the next owner without an identity
	KeepEpochs                 // relay: epochs that the database has lost are remembered
	SkipYield                  // member: a log group is taken from a living owner without asking
	CountOutage                // watch: an outage of the database counts as silence of other nodes
	ForgetCrashes              // suspects: the deaths of earlier owners are ignored
	PauseWithoutTrial          // suspects: a gate pauses for a minute although no suspect runs
	BlameAll                   // place: all attempts in a process are blamed for its end
	ReplaceSuspects            // place: the suspects of one death clear those of the one before
	SkipSuspects               // place: a new process does not wait for the retries of suspects
	AssignUnsent               // place: an attempt is assigned to a process that is out of reach
	SkipReports                // place: a new owner places actors before the processes have reported
	KeepMoves                  // place: an actor waits for an eviction that was lost with a connection
	CountFromGrant             // queue: a start counts against a rate from its grant, however late it begins
	IgnoreKeyRate              // queue: a grant does not count against the rate of its key
	KeepWithdrawn              // queue: a release leaves a ticket that waits
	RefuseRetry                // queue: a retry is refused or debounced like new work
	SkipTrim                   // recovery: the log is not trimmed
	ShareEpoch                 // memory: a log group is acquired without comparing its epoch
	PublishDeposed             // memory: an earlier owner may publish checkpoints
	TrustVisibleFrame          // postgres: after a lost answer, a frame that can be read counts as durable
	KeepWaitingTicket          // engine: a ticket that waits is deleted without a release
	KeepPermitAtRestart        // engine: a restart does not release the permit of the old run
	ReleaseAtInterrupt         // engine: a permit is released while its function runs
	ForgetStart                // engine: a release does not say that the work has begun
	RepeatUnderPermit          // engine: an attempt is repeated under the permit of an earlier owner
	ForgetPermits              // engine: a new owner does not release the permits of ended tasks
	LoseRefusedChild           // engine: a child that its queue refuses is only an error for its parent
	GrantToPaused              // engine: a paused run keeps a permit with which it cannot begin
	IgnorePermitWaits          // engine: the search for deadlocks does not know that a ticket waits for holders
	ResetOnPolicy              // schedule: a change of the policy sets the times anew
	JitterInRunID              // schedule: the id of a run has the time at which it starts
	DeleteStored               // schedule: a stored schedule ends because the code does not have it
	MissFailedEnd              // schedule: only the end of a run that completes counts
	SkipBackfill               // schedule: a backfill does not wait for a run in progress
	DropCancelAtTail           // engine: the run after a tail call does not know of a cancellation
	HideDelayedStart           // engine: a run is unknown until the time of its delayed start
	CountInputsOnly            // engine: the inputs of a turn are bounded by their number alone
	PassLargeOutcome           // engine: an activity's outcome of any size goes to its run
	NeverEndTurnEarly          // workflow: a turn takes steps of any total size
	KeepContexts               // pools: a worker without an owner lets its attempts run
	GiveUpEarly                // pools: an owner gives up a worker after half a lease
	SkipAdoption               // pools: a new owner does not wait for the reports of workers
	ForgetCompletions          // pools: a worker forgets an outcome that it has sent
	KeepPosition               // connect: a source sends a batch without moving its position
	DropRefused                // connect: a source forgets records that a full target has refused
	IgnoreMark                 // topic: a sink does not skip the events that its broker has
	IgnoreTag                  // a feed accepts a position by its number alone
	MissAsAbsent               // engine: a load that has failed counts as an absent row
	KeepStaleLoad              // engine: a load counts although its row was saved since
	EvictUnsaved               // engine: a row leaves memory before its batch is written
	EvictUnderPage             // engine: a row leaves memory while a list reads its page
	OvertakeHeld               // engine: a request passes one that waits for its rows
	ForgetDue                  // engine: an eviction does not lower the earliest due time
	ForgetUse                  // engine: an eviction loses the time of the last read
	ForgetPins                 // engine: instances with locks are not loaded at a start
	KeepLifetimes              // engine: due rows stay as they are after a TTL has changed
	KeepClearedRows            // engine: the rows of a cleared field stay
	KeepRunRows                // engine: a deleted run stays in the index of runs
	KeepViewRows               // engine: the rows of a view stay when their instance is deleted
	IndexOnlyStarts            // engine: a run is not indexed again when its header changes
	KeepBuild                  // engine: code without a view does not mark it for a rebuild
	ShowPurgedRows             // viewrows: a query shows rows that the next batch deletes
	ForgetFeedDeletion         // viewrows: a feed does not get deletions
	ShedChanged                // field: changed entries leave memory with the saved ones
	ReviveAnswers              // answers: a deleted answer is read from its row again
	WriteBatchEarly            // loop: a batch is written before the log is durable at its index
	TrimUnpublished            // recovery: the log is trimmed after a publication that has failed
	RemoveNamedFile            // memory, embedded: a file is deleted while the manifest names it
	EndOnlyWithCode            // ingress: operators reach only the kinds that the program has
	EndBeforeReply             // engine: a run ends before the replies of its last turn are stored
	MutantCount                // number of mutants
)

var mutantNames = [MutantCount]string{
	None:                "none",
	SkipDeduplication:   "skip deduplication",
	HighWaterMark:       "a high-water mark instead of the consumed set",
	DropOutbox:          "drop an outbox entry",
	DoubleFire:          "double-fire a timer",
	EarlyFire:           "fire a timer early",
	ForgetAnswers:       "forget answers at a start",
	DeliverBeforeAppend: "deliver before append",
	ReleaseEarly:        "release a reply before durable",
	PerformEarly:        "dispatch an activity before durable",
	StepEarly:           "begin a held turn before durable",
	HideUnsettled:       "hide that results are not durable",
	ApplyPastHole:       "apply past a hole",
	UnsortedLocks:       "unsorted locks",
	EventWithoutAbort:   "event without abort",
	IgnoreDeadlocks:     "ignore deadlocks",
	ReverseDeferred:     "deferred messages in reverse order",
	SplitGroups:         "re-execution without delivery groups",
	CompareBytes:        "compare inputs as bytes",
	MissEarlyEnd:        "miss an end before that of the journal",
	TrustCache:          "trust the page cache at recovery",
	SkipChecksum:        "skip the checksum of a slice",
	TrustSeal:           "trust a seal in the page cache",
	AcceptTornFrame:     "accept a torn frame",
	AcceptStaleFrame:    "accept a frame of an earlier use of the file",
	CutDamage:           "cut off damage",
	WriteAfterFailure:   "write after a failed sync",
	AcceptOldEpoch:      "accept an older epoch",
	IgnoreFullDisk:      "ignore a full disk",
	KeepMarks:           "keep marks at an orderly end",
	SkipNotes:           "skip the note of the newest durable frame",
	PublishOneByOne:     "publish checkpoints one by one",
	DepartEarly:         "send to another log group before durable",
	AckEarly:            "acknowledge to another log group early",
	SkipWant:            "let a held message wait for more records",
	SplitTie:            "store the frames of tied log groups apart",
	OutliveTie:          "outlive a tied log group",
	OutgrowTie:          "tie to a record beyond the next frame",
	SkipResend:          "no resend to a new owner",
	KeepRoute:           "no resend after a broken connection",
	ForgetDropped:       "no resend after a full link",
	IgnoreLease:         "reply without a lease",
	TrustLateBeat:       "reply after a late beat",
	SkipIdentity:        "repeat a request without an identity",
	KeepEpochs:          "remember lost epochs",
	SkipYield:           "take a log group without asking",
	CountOutage:         "count an outage as silence",
	ForgetCrashes:       "forget the deaths of owners",
	PauseWithoutTrial:   "pause a search while no suspect runs",
	BlameAll:            "blame all attempts of a process",
	ReplaceSuspects:     "forget earlier suspects",
	SkipSuspects:        "do not wait for suspects",
	AssignUnsent:        "assign to a process that is out of reach",
	SkipReports:         "place actors without reports",
	KeepMoves:           "wait for a lost eviction",
	CountFromGrant:      "count a start from its grant",
	IgnoreKeyRate:       "ignore the rate of a key",
	KeepWithdrawn:       "keep a withdrawn ticket",
	RefuseRetry:         "refuse a retry",
	SkipTrim:            "never trim the log",
	ShareEpoch:          "acquire without comparing the epoch",
	PublishDeposed:      "publish as a deposed owner",
	TrustVisibleFrame:   "trust a visible frame after a lost answer",
	KeepWaitingTicket:   "withdraw no waiting ticket",
	KeepPermitAtRestart: "keep a permit at a restart",
	ReleaseAtInterrupt:  "release a permit at the interrupt",
	ForgetStart:         "forget the start of an attempt",
	RepeatUnderPermit:   "repeat under an old permit",
	ForgetPermits:       "keep inherited permits",
	LoseRefusedChild:    "lose a child that its queue refuses",
	GrantToPaused:       "give a permit to a paused run",
	IgnorePermitWaits:   "ignore deadlocks over permits",
	ResetOnPolicy:       "set the times anew for another policy",
	JitterInRunID:       "name a run by its start",
	DeleteStored:        "delete a stored schedule that is not in the code",
	MissFailedEnd:       "miss the end of a failed run",
	SkipBackfill:        "let a backfill overlap",
	DropCancelAtTail:    "drop a cancellation at a tail call",
	HideDelayedStart:    "hide a delayed start until its time",
	CountInputsOnly:     "bound the inputs of a turn by count alone",
	PassLargeOutcome:    "pass on an outcome that is too large",
	NeverEndTurnEarly:   "never end a full turn",
	KeepContexts:        "run attempts without a lease",
	GiveUpEarly:         "give up a worker within its lease",
	SkipAdoption:        "do not wait for the reports of workers",
	ForgetCompletions:   "forget an outcome before it is durable",
	KeepPosition:        "send a batch and keep the position",
	DropRefused:         "drop the records that a full target refuses",
	IgnoreMark:          "write again what a transaction has",
	IgnoreTag:           "ignore the tag of a position",
	MissAsAbsent:        "take a failed load for an absent row",
	KeepStaleLoad:       "use a load that is older than a batch",
	EvictUnsaved:        "evict a row that is being saved",
	EvictUnderPage:      "evict during the load of a page",
	OvertakeHeld:        "overtake a command that waits for a load",
	ForgetDue:           "forget the due time at an eviction",
	ForgetUse:           "forget the last use at an eviction",
	ForgetPins:          "start without the pinned instances",
	KeepLifetimes:       "keep due rows of another lifetime",
	KeepClearedRows:     "keep the rows of a cleared field",
	KeepRunRows:         "keep a deleted run in the index of runs",
	KeepViewRows:        "keep the rows of a deleted instance in a view",
	IndexOnlyStarts:     "index a run only at its start",
	KeepBuild:           "trust a view after code without it",
	ShowPurgedRows:      "show rows that are being deleted",
	ForgetFeedDeletion:  "leave deletions out of a feed",
	ShedChanged:         "shed entries that are not saved",
	ReviveAnswers:       "read an answer whose deletion is not saved",
	WriteBatchEarly:     "write a batch before durable",
	TrimUnpublished:     "trim after a failed publication",
	RemoveNamedFile:     "delete a file of the manifest",
	EndOnlyWithCode:     "end work only with its code",
	EndBeforeReply:      "end a run before its replies are stored",
}

// String returns a short description of the bug.
func (m Mutant) String() string { return mutantNames[m] }
