package rollout

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Feature is a behaviour that needs a release on all members, but no data format. Nothing keeps an older member from
// joining later, so an answer about a feature goes stale.
type Feature struct {
	Release int           // the number that the first release with the feature announces
	Trust   time.Duration // how long an answer counts; each question goes to the database or to all replicas
}

// The numbers that releases announce.
const (
	release040 = msg.ReaderAnnounced
	release050 = msg.ReaderFacts
	release060 = msg.ReaderRules
)

// The features, each with its fallback beside an older member. Those that need a format follow the data instead: see
// msg.ReaderFacts and msg.ReaderRules.
var (
	// NovelOutcomes are turns with msg.Outcome.Novel. Fallback: the caller gets an error, and an input without one waits.
	NovelOutcomes = Feature{Release: release040, Trust: time.Second}

	// FinishProbes end a deadlock in Finish. Fallback: the deadlock stays, and the log warns.
	FinishProbes = Feature{Release: release040, Trust: time.Second}

	// Erasure removes data from the files of all members. Fallback: it is refused.
	Erasure = Feature{Release: release040, Trust: time.Second}

	// NewerRequests are those whose refusals IsLacking recognises. Fallback: the error names the older members.
	NewerRequests = Feature{Release: release040, Trust: time.Second}

	// SourceSignals are signals that a source sends. Fallback: its records wait, and each of their retries asks again.
	SourceSignals = Feature{Release: release040}

	// HashedIDs are the hashes in the ids of deliveries and sinks. Fallback: the ids have none.
	HashedIDs = Feature{Release: release050, Trust: time.Second}

	// Receipts can be required from the receivers of webhooks. Fallback: the setting is refused.
	Receipts = Feature{Release: release050}
	// RunConditions are requests with IfStarted or a policy that renews. Fallback: they get msg.CodeUnavailable.
	RunConditions = Feature{Release: release060, Trust: time.Second}
)
