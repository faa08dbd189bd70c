package msg

import (
	"encoding/binary"
	"fmt"
	"strconv"
)

// This file has the tags that promises record. The promise's step has the tag as its output, and PromisesField as its
// value. A promise without one has the tag of its run. See docs/adr/0243.

// OwnTag returns the stored form of the tag that only one promise has, so that its id gives away no other one.
// Restored is the time of the data's last restore, or 0: the lost server may have given the same step to another question.
func OwnTag(seed Fingerprint, run Index, step StepNumber, restored Time) []byte {
	sum := FingerprintOf("own promise", string(seed[:]), fmt.Sprint(run, step, int64(restored)))
	return sum[:tagBytes]
}

// RestoredTag is OwnTag before RulesDefaults. Only promises in restored data record it, and those of a run share it.
func RestoredTag(seed Fingerprint, restored Time) []byte {
	sum := FingerprintOf("promise", string(seed[:]), strconv.FormatInt(int64(restored), 10))
	return sum[:tagBytes]
}

const tagBytes = 8

// WithTag returns the id with a stored tag. An empty one leaves the tag of the run.
func (p PromiseID) WithTag(stored []byte) PromiseID {
	if len(stored) == tagBytes {
		p.Tag = binary.BigEndian.Uint64(stored)
	}
	return p
}

// StoredTag returns the tag of an open promise in the state of its run, or nil. The state may be nil.
func StoredTag(s *Snapshot, step StepNumber) []byte {
	if s == nil || s.Fields == nil {
		return nil
	}
	tag, _ := s.Fields.Entry(PromisesField, strconv.FormatUint(uint64(step), 10))
	return tag
}
