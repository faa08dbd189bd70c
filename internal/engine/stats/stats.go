// Package stats holds the statistics of partitions.
//
// Invariant: Add covers every field of Partition.
package stats

import "github.com/holdfast-io/holdfast/internal/msg"

// Partition holds the statistics of a partition. Fields of type uint64 count events since
// the process started. The others describe the present.
type Partition struct {
	Turns, Reads uint64 // ended runs of updates, and of reads
	Outcomes     uint64 // turns whose handler returned an error
	Panics       uint64
	Faults       uint64 // attempts that consumed no input
	DeadLettered uint64
	Unheard      uint64 // failures that no caller was waiting for
	Deferred     uint64 // turns that deferred their input
	TasksAsked   uint64 // attempts of activities
	TaskRetries  uint64
	TaskFaults   uint64 // attempts whose activity is not bound
	TasksUnknown uint64 // activities that have ended with msg.CodeOutcomeUnknown
	Deadlocks    uint64 // deadlocks that were resolved
	Erasures     uint64 // entities and ids of workflows

	// Of rows.
	Hits                uint64 // requests and messages that needed no load
	Loads, LoadFailures uint64
	BlockingReads       uint64 // for which the loop has waited
	Evictions           uint64 // of instances
	Batches             uint64
	Cached, CacheBytes  int // instances in memory; bytes that count against the budget
	Held, Stalled       int // commands that wait for a load, and for a batch

	OutboxBytes, OutboxMessages int // messages that are not acknowledged
	Queued                      int // inputs that wait in queues
	Aside                       int // deferred inputs
	Running                     int // handlers that run
	Parked, Entities            int
	Unfit                       int // parked runs whose journals do not fit the code
	AnswerBytes, Answers        int
	OldestAnswer                msg.Time
	Timers                      int
	Workflows, Tasks            int // those that have not ended
	Tickets                     int // that are not released
	Locked, LockRequests        int // locked keys, and requests that wait
	Prepared                    int // instances with an event that is not decided
}

// Add returns the statistics of two partitions together.
func (s Partition) Add(o Partition) Partition {
	s.Turns += o.Turns
	s.Reads += o.Reads
	s.Outcomes += o.Outcomes
	s.Panics += o.Panics
	s.Faults += o.Faults
	s.DeadLettered += o.DeadLettered
	s.Unheard += o.Unheard
	s.Deferred += o.Deferred
	s.Aside += o.Aside
	s.OutboxBytes += o.OutboxBytes
	s.OutboxMessages += o.OutboxMessages
	s.Queued += o.Queued
	s.Running += o.Running
	s.Parked += o.Parked
	s.Unfit += o.Unfit
	s.Entities += o.Entities
	s.AnswerBytes += o.AnswerBytes
	s.Answers += o.Answers
	s.Timers += o.Timers
	s.Workflows += o.Workflows
	s.Tasks += o.Tasks
	s.Tickets += o.Tickets
	s.Locked += o.Locked
	s.LockRequests += o.LockRequests
	s.Prepared += o.Prepared
	s.TasksAsked += o.TasksAsked
	s.TaskRetries += o.TaskRetries
	s.TaskFaults += o.TaskFaults
	s.TasksUnknown += o.TasksUnknown
	s.Deadlocks += o.Deadlocks
	s.Erasures += o.Erasures
	s.Hits += o.Hits
	s.Loads += o.Loads
	s.LoadFailures += o.LoadFailures
	s.BlockingReads += o.BlockingReads
	s.Evictions += o.Evictions
	s.Batches += o.Batches
	s.Cached += o.Cached
	s.CacheBytes += o.CacheBytes
	s.Held += o.Held
	s.Stalled += o.Stalled
	if s.OldestAnswer == 0 || o.OldestAnswer != 0 && o.OldestAnswer < s.OldestAnswer {
		s.OldestAnswer = o.OldestAnswer
	}
	return s
}
