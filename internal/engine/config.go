package engine

import (
	"encoding/binary"
	"strings"

	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// Config holds the settings of a partition, which never change.
type Config struct {
	Partition   msg.Partition
	Partitions  int
	Kinds       []msg.Kind
	Events      []msg.Event
	Activities  map[string]bool // names of the bound activities; nil: not known, and none is refused
	AtMostOnce  map[string]bool // names of the activities with that option
	CodeVersion string
	Indexes     []view.Index // of the code; they need Rows
	Index       view.Func    // computes the rows of those and of declared ones
	Limits      Limits
	Rows        Rows // with a Source, Open takes the place of Load
	Facts       Facts

	// Unreadable returns an error if the input of a request has a field that looks renamed. It may be nil.
	Unreadable func(*msg.Request, *msg.FieldLog) *msg.Error

	// Holds reports, without waiting, whether the runs of a kind get no turn, as if they were paused. After true it never
	// returns false. It may be nil.
	Holds func(kind string) bool
	// IsElsewhere reports, without waiting, whether another process owns a partition. It may be nil.
	IsElsewhere func(msg.Partition) bool
}

// Limits bounds what a partition keeps and how long it tries.
type Limits = limits.Limits

// Facts makes the seeds of runs and the nonces of tasks. A position in the log does not identify work to the outside
// world: a restore, a copy or another installation uses it again. See docs/adr/0118.
type Facts struct {
	Secret msg.Fingerprint // random, and new at each recovery

	// Rules returns, without waiting, the newest rules that the format of the data allows. They never go back.
	// Nil means msg.RulesNewest.
	Rules func() msg.Rules
}

// rules returns the rules for new turns, which are at least msg.RulesServedMin. The fold must not ask.
func (f *Facts) rules() msg.Rules {
	if f.Rules == nil {
		return msg.RulesNewest
	}
	return f.Rules()
}

// seed returns the seed of a new run. A restart of an invocation keeps the seed, and thus the ids of its awakeables.
func (f *Facts) seed(i *instance, run msg.Index) msg.Fingerprint {
	if w := i.workflow(); w != nil && i.kind.isForeign() {
		return w.Seed
	}
	var number [8]byte
	binary.BigEndian.PutUint64(number[:], uint64(run))
	return msg.FingerprintOf(string(f.Secret[:]), i.ref.Kind, i.ref.Key, string(number[:]))
}

// nonce returns the nonce of the tasks that an entity starts in a record, or 0. Hidden kinds do not show the ids of their tasks.
func (f *Facts) nonce(of msg.Ref, record msg.Index) uint64 {
	if strings.HasPrefix(of.Kind, `\`) {
		return 0
	}
	return msg.NonceOf(binary.BigEndian.Uint64(f.Secret[:]), record)
}
