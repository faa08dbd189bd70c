package attempt

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file remembers the refusals of requests with automatic keys.
// See docs/design/requests.md#automatic-keys-for-the-requests-of-an-activity.

// refusedMax bounds the refusals that an attempt remembers. Code that is refused more often has passed over most of them.
const refusedMax = 256

// refusal is the error of a request whose key has no stored answer.
type refusal struct {
	request uint64 // a hash of the server, the scope and the body
	err     *msg.Error
}

func (k *Keys) noteRefusal(r refusal) {
	k.mu.Lock()
	defer k.mu.Unlock()

	// The first refusals stay for code that repeats a batch in its order, and the latest for code that repeats at once.
	k.refused = append(k.refused[:min(len(k.refused), refusedMax-1)], r)
}

// refusalOf returns the error that a request has got earlier in the attempt, or nil. Most attempts have no refusal, and
// need no hash.
func (k *Keys) refusalOf(request func() uint64) *msg.Error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.refused) == 0 {
		return nil
	}

	hash := request()
	if n := slices.IndexFunc(k.refused, func(r refusal) bool { return r.request == hash }); n >= 0 {
		return k.refused[n].err
	}
	return nil
}

// StoredRefusal is a cause of an error that is stored under an automatic key.
type StoredRefusal struct {
	keys    *Keys
	resumed bool // the request has followed the reading of the detail
	details int  // resumption.details at that time
}

func (k *Keys) newStoredRefusal() *StoredRefusal {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.resumed == nil {
		return &StoredRefusal{keys: k}
	}
	return &StoredRefusal{keys: k, resumed: true, details: k.resumed.details}
}

// Error implements error.
func (*StoredRefusal) Error() string { return "the answer is stored under a key of the activity" }

// ComesAgain reports whether the next attempt would get the same error. One that resumes from a later heartbeat
// does not repeat the request.
func (s *StoredRefusal) ComesAgain() bool {
	s.keys.mu.Lock()
	defer s.keys.mu.Unlock()
	return !s.resumed || s.keys.resumed.details == s.details
}
