package ids

import (
	"encoding/binary"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// Source makes the values of one run.
type Source struct {
	seed     msg.Fingerprint // see msg.Workflow
	maker    msg.Index
	draws    *drawing // nil until it is needed, since most runs draw nothing
	heard    uint32   // checksum of the signals and promises that the code has received in earlier entries
	branched bool     // a strand has started another one
	counts   [CountInvocations + 1]uint64
}

// NewSource returns the source of a run. The seed is zero if the run began before msg.FormatFacts.
func NewSource(seed msg.Fingerprint, run msg.Index) Source { return Source{seed: seed, maker: run} }

// Seed returns the seed of the run.
func (s *Source) Seed() msg.Fingerprint { return s.seed }

// HasSeed reports whether the run has a seed, and so records its values.
func (s *Source) HasSeed() bool { return !s.seed.IsZero() }

// Maker returns the run that made the current entry: this one, or an earlier one before a restart.
func (s *Source) Maker() msg.Index { return s.maker }

// SetMaker sets the run that made the next entries.
func (s *Source) SetMaker(run msg.Index) { s.maker = run }

// BeginEntry precedes each stored or new entry, which may continue the one before. After a local step, it may
// have new inputs all the same.
func (s *Source) BeginEntry(continues, hasInputs bool) {
	if s.draws == nil && !continues {
		return
	}
	if !continues {
		s.keepHeard()
	}
	s.drawing().exposure.beginEntry(continues && !hasInputs)
}

// Counter names a count of calls in a run without a seed.
type Counter uint8

// The counters.
const (
	CountIDs Counter = iota // ids, keys of children, and the seed of random numbers
	CountInvocations
)

// Counted returns the next id of a run without a seed.
func (s *Source) Counted(run msg.Ref, counter Counter) msg.Fingerprint {
	s.counts[counter]++
	h := journal.Hashing(nil).Text(run.Namespace).Text(run.Kind).Text(run.Key)
	return h.Number(uint64(s.maker)).Number(s.counts[counter]).Sum()
}

// derive returns a secret for one purpose, which differs after each restart.
func (s *Source) derive(purpose string, numbers ...uint64) msg.Fingerprint {
	var room [128]byte
	h := journal.Hashing(append(room[:0], s.seed[:]...)).Text(purpose).Number(uint64(s.maker))
	for _, number := range numbers {
		h = h.Number(number)
	}
	return h.Sum()
}

// Unrecorded returns a value for code that is not replayed, such as a local step or a query. It changes no other value.
func (s *Source) Unrecorded(step msg.StepNumber, number uint64) Value {
	return Value{s.derive("unrecorded", uint64(step), uint64(s.heard)), number}
}

// TaskNonce returns the nonce of the activity of a step. After a restore, the same step has the same one,
// unless the run has heard something else.
func (s *Source) TaskNonce(run msg.Index, step *msg.Step) uint64 {
	return s.nonce(run, binary.BigEndian.Uint64(step.Hash[:])^uint64(s.heardByAll())<<32)
}

// Heard returns the checksum of the signals and promises that the run has received.
func (s *Source) Heard() uint32 { return s.heardByAll() }

// LocalNonce returns the nonce of a strand's local step. It does not depend on the input, which may have the time of a turn
// that a crash repeats.
func (s *Source) LocalNonce(run msg.Index, strand *Position) uint64 {
	return s.nonce(run, uint64(s.heardBy(strand))<<32)
}

func (s *Source) nonce(run msg.Index, work uint64) uint64 {
	if s.seed.IsZero() {
		return 0
	}
	return msg.NonceOf(binary.BigEndian.Uint64(s.seed[:])^work, run)
}

// Value is a drawn value, from which an id or a number follows.
type Value struct {
	seed   msg.Fingerprint
	number uint64
}

// ID returns the value as an id.
func (v Value) ID() string { return msg.DrawnID(v.seed, v.number) }

// Random returns the value as a number. Journals depend on this function, so it must not change.
func (v Value) Random() uint64 {
	const golden = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	return scramble(scramble(binary.BigEndian.Uint64(v.seed[:])+v.number*golden) ^ binary.BigEndian.Uint64(v.seed[8:]))
}

// scramble is the output function of SplitMix64.
func scramble(n uint64) uint64 {
	n = (n ^ n>>30) * 0xbf58476d1ce4e5b9
	n = (n ^ n>>27) * 0x94d049bb133111eb
	return n ^ n>>31
}
