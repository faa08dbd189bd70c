package msg

import (
	"strings"
	"time"
)

// This file has the nouns with which a request that waits for another application makes room for others (docs/adr/0253).
//
//	first attempt, in a slot of its node ──no answer──▶ hidden queue ──permit──▶ attempt ──no answer──▶ pause
//	                                                         ▲──────────────────────────────────────────┘

const (
	// RemoteSlots bounds the first attempts that a node has open at one application. Without it, a burst would let all
	// ferries send at once.
	RemoteSlots = 512
	// RemoteSlotTime is the time for which a first attempt keeps a slot that others want, and for which it waits for one.
	// It is far above a usual answer, and is the longest delay that waiting requests cause a new one.
	RemoteSlotTime = 2 * time.Second
	// RemotePermits is the concurrency of the queue of an application, and so bounds the further attempts of all nodes.
	RemotePermits = 512
)

// CodeUnsent is the code of the error of a ferry's first attempt that has got no slot. No other failed attempt has it.
const CodeUnsent = CodeResourceExhausted

// remoteQueuePrefix begins the name of the hidden queue of an application. No queue of the code has a colon in its name.
const remoteQueuePrefix = "remote:"

// Queue returns the name of the hidden queue for the repeats of requests to the application.
func (r *Remote) Queue() string { return remoteQueuePrefix + r.Name }

// IsRemoteQueue reports whether a name is that of such a queue.
func IsRemoteQueue(name string) bool { return strings.HasPrefix(name, remoteQueuePrefix) }

// VerbDeliver follows the kind of the ferries and a dot, in the stored name of the activity that sends a request.
const VerbDeliver = "deliver"

// IsRemoteRepeat reports whether the attempts of a task take the permits of such a queue.
func (t *Task) IsRemoteRepeat() bool { return t.Claim != nil && IsRemoteQueue(t.Claim.Queue) }
