package attempt

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file numbers the requests of an attempt, for their idempotency keys. Each scope has a count, so the order of
// requests to different targets does not matter. A heartbeat saves the counts with its detail, and code that reads the
// detail continues with them. Such code may still repeat requests, so a heartbeat also saves the first ones: see
// Keys.match and docs/design/ids.md#repeats-after-a-heartbeat-detail.

// Scope has the kind, key, handler and promise of a request.
type Scope [4]string

const (
	// savedScopesMax bounds the counts in a heartbeat, to about 60 KiB. Further scopes share one count.
	savedScopesMax = 4096
	// firstRequestsMax bounds the first requests in a heartbeat, to about 8 KiB. Code that repeats them all begins anew.
	firstRequestsMax = 256
	// loopRequestsMin is the number of equal requests that count as a loop even without a detail between them.
	loopRequestsMin = 3
	// countsPrefix begins the content type of a detail that has counts. Servers pass that type on unchanged.
	countsPrefix = "application/json;requests="
	// sharedScope is the hash of the scopes beyond savedScopesMax.
	sharedScope = 0
)

// Keys makes the idempotency keys of one attempt. It is safe for concurrent use.
type Keys struct {
	Activity string
	Logger   func(context.Context) *slog.Logger

	mu       sync.Mutex
	counts   map[uint64]*requestCount // by the hash of the scope
	scopes   []uint64                 // the keys of counts, in the order of their first use
	resumed  *resumption              // nil until the code asks for the detail of an earlier attempt
	saved    msg.Payload              // the last detail, with its counts
	changed  bool                     // a request has ended since the counts were encoded
	repeated map[scopedKey]int        // see Unique
	refused  []refusal
}

// requestCount counts the requests of a scope.
type requestCount struct {
	begun, ended uint64 // also in earlier attempts
	last         uint64 // the number of this attempt's last request
	movedOn      bool   // the attempt repeats no more requests
}

// resumption describes the requests that follow the reading of the detail.
type resumption struct {
	first    []firstRequest
	requests int // of this attempt
	repeats  int // among them
	details  int // new ones of this attempt
	warned   []guess
}

// firstRequest is one of the first requests after the reading of the detail.
type firstRequest struct {
	place     uint64 // a hash of the scope and of the position among the requests of a client
	content   uint64 // a hash of the scope and the body
	number    uint64 // in its scope
	ended     bool
	refused   bool // its key has no stored answer
	skipped   bool // this attempt has taken a request for its repeat, which thus had no effect
	loops     bool // an attempt has sent the same content before and after a new detail, or loopRequestsMin times
	inherited bool // from an earlier attempt
	sentAt    int  // 1 + resumption.details when this attempt first sent the content, or 0
}

// The states of a first request in a heartbeat, besides 0.
const (
	savedLoops   = 1
	savedRefused = 2
)

// guess is the decision about a request that equals one of an earlier attempt.
type guess string

const (
	guessNone   guess = ""
	guessRepeat guess = "a repeat, which has no effect"
	guessNew    guess = "a new request"
)

type scopedKey struct {
	scope Scope
	key   string
}

type keysKey struct{}

// KeysOf returns the keys of the attempt that runs in ctx, or nil.
func KeysOf(ctx context.Context) *Keys {
	keys, _ := ctx.Value(keysKey{}).(*Keys)
	return keys
}

// Begin returns the end of the key for the next request of a scope, and a function to call when that request has ended.
// The function learns whether the key has stayed without a stored answer. The position counts the requests of one client.
func (k *Keys) Begin(ctx context.Context, scope Scope, position uint64, body []byte) (suffix string, end func(refused bool)) {
	k.mu.Lock()
	defer k.mu.Unlock()

	// A heartbeat saves the counts, so their number is bounded. Further scopes share one count.
	hash := hashOf(scope[:]...)
	if k.counts[hash] == nil && k.resumed != nil && len(k.counts) >= savedScopesMax {
		hash = sharedScope
	}
	count := k.countOf(hash)
	prefix := prefixOf(hash)

	request := k.describe(scope, position, body)
	index, guessed := k.match(request, count)
	k.warn(ctx, scope, guessed)
	if guessed == guessRepeat {
		// A repeat gets the key that it had in the earlier attempt, so it has no second effect.
		first := &k.resumed.first[index]
		first.skipped = !first.refused
		k.noteRepeat(count, first.number)
		return prefix + strconv.FormatUint(first.number, 10), func(refused bool) {
			k.mu.Lock()
			defer k.mu.Unlock()
			k.resumed.first[index].refused = refused && !k.resumed.first[index].skipped
			k.changed = true
		}
	}

	count.begun++
	count.last, request.number = count.begun, count.begun
	index = k.remember(request)
	return prefix + strconv.FormatUint(count.begun, 10), func(refused bool) {
		k.mu.Lock()
		defer k.mu.Unlock()
		count.ended++
		k.changed = true
		if index >= 0 {
			k.resumed.first[index].ended = true
			k.resumed.first[index].refused = refused
		}
	}
}

// HasLostRequest reports whether a request that was taken for a repeat has since turned out to be the round of a loop.
func (k *Keys) HasLostRequest() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.resumed != nil && slices.ContainsFunc(k.resumed.first, func(r firstRequest) bool { return r.skipped && r.loops })
}

// prefixOf returns the part of a key that precedes the number of a request in its scope.
func prefixOf(scope uint64) string { return "-" + strconv.FormatUint(scope, 36) + "-" }

// contentOf returns a hash that is the same for equal requests.
func contentOf(scope Scope, body []byte) uint64 { return hashOf(append(scope[:], string(body))...) }

func hashOf(parts ...string) uint64 {
	sum := msg.FingerprintOf(parts...)
	return binary.BigEndian.Uint64(sum[:])
}

func (k *Keys) countOf(scope uint64) *requestCount {
	if k.counts == nil {
		k.counts = map[uint64]*requestCount{}
	}
	if k.counts[scope] == nil {
		k.counts[scope] = new(requestCount)
		k.scopes = append(k.scopes, scope)
	}
	return k.counts[scope]
}

// describe returns the next request, or zero before the reading of the detail. Only a first request has a place.
func (k *Keys) describe(scope Scope, position uint64, body []byte) firstRequest {
	r := k.resumed
	if r == nil {
		return firstRequest{}
	}
	request := firstRequest{content: contentOf(scope, body), sentAt: r.details + 1}
	r.requests++
	if r.requests <= firstRequestsMax {
		request.place = hashOf(append(scope[:], k.unique(scope, strconv.FormatUint(position, 10)))...)
	}
	return request
}

// match compares a request with the first ones. It is a repeat of the one with the returned index if an earlier attempt has
// sent the same content at the same place. The exception is content that loops, and all that follows in a scope once
// the code has moved on.
func (k *Keys) match(request firstRequest, count *requestCount) (index int, guessed guess) {
	index = -1
	if k.resumed == nil {
		return index, guessNone
	}

	// The loop visits all entries, because it also notes which contents loop.
	for i := range k.resumed.first {
		first := &k.resumed.first[i]
		equal := first.content == request.content
		if first.inherited && first.place == request.place {
			count.movedOn = count.movedOn || first.loops || !equal
			index = i
		}
		if equal && first.inherited && request.place != 0 {
			guessed = guessNew
		}

		// Content loops if this attempt has sent it both before and after a new detail.
		if equal && first.sentAt == 0 {
			first.sentAt = request.sentAt
		}
		first.loops = first.loops || (equal && first.sentAt < request.sentAt)
	}

	if index >= 0 && !count.movedOn {
		return index, guessRepeat
	}
	return -1, guessed
}

// noteRepeat lets all counts begin anew after the last repeat that match can recognise.
func (k *Keys) noteRepeat(count *requestCount, number uint64) {
	count.last = number
	k.changed = true
	k.resumed.repeats++
	if k.resumed.repeats < firstRequestsMax {
		return
	}
	for _, c := range k.counts {
		c.begun, c.ended = c.last, c.last
	}
}

// remember adds a first request if its place is free, and returns its index, or -1.
func (k *Keys) remember(request firstRequest) int {
	if request.place == 0 || len(k.resumed.first) == firstRequestsMax {
		return -1
	}
	for _, first := range k.resumed.first {
		if first.place == request.place {
			return -1
		}
		request.loops = request.loops || (first.loops && first.content == request.content)
	}

	k.resumed.first = append(k.resumed.first, request)
	k.resumed.noteBatch(request.content)
	return len(k.resumed.first) - 1
}

// noteBatch marks the first requests with a content as a loop, if there are enough of them.
func (r *resumption) noteBatch(content uint64) {
	var equal []*firstRequest
	for i := range r.first {
		if r.first[i].content == content {
			equal = append(equal, &r.first[i])
		}
	}
	for _, first := range equal {
		first.loops = first.loops || len(equal) >= loopRequestsMin
	}
}

// warn logs each kind of guess once in an attempt.
func (k *Keys) warn(ctx context.Context, scope Scope, guessed guess) {
	if guessed == guessNone || slices.Contains(k.resumed.warned, guessed) {
		return
	}
	logger := program.Logger
	if k.Logger != nil {
		logger = k.Logger
	}

	k.resumed.warned = append(k.resumed.warned, guessed)
	logger(ctx).WarnContext(ctx, "a request after HeartbeatDetail equals one of an earlier attempt: "+
		"give it an IdempotencyKey made from AttemptFrom(ctx).ID, or send it before HeartbeatDetail if every attempt does",
		"activity", k.Activity, "kind", strings.TrimPrefix(scope[0], dialledPrefix), "key", scope[1], "handler", scope[2], "treated_as", string(guessed))
}

// Resume continues with the counts in the detail of an earlier attempt. Only its first call has an effect.
func (k *Keys) Resume(detail msg.Payload) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.resumed != nil {
		return
	}
	k.resumed = new(resumption)
	text, found := strings.CutPrefix(detail.ContentType, countsPrefix)
	if !found {
		return
	}
	k.saved, k.changed = detail, true
	counts, first, _ := strings.Cut(text, ".")
	for numbers := range slices.Chunk(decodeNumbers(counts, 2), 2) {
		c := k.countOf(numbers[0])
		c.begun, c.ended = max(c.begun, numbers[1]), max(c.ended, numbers[1])
	}
	for numbers := range slices.Chunk(decodeNumbers(first, 4), 4) {
		k.resumed.first = append(k.resumed.first, firstRequest{
			place: numbers[0], content: numbers[1], number: numbers[2], ended: true, inherited: true,
			loops: numbers[3] == savedLoops, refused: numbers[3] == savedRefused,
		})
	}
}

// decodeNumbers returns the whole groups of varints in a text. Only encode writes it.
func decodeNumbers(text string, group int) (numbers []uint64) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil
	}
	for number, size := binary.Uvarint(b); size > 0; number, size = binary.Uvarint(b) {
		numbers = append(numbers, number)
		b = b[size:]
	}
	return numbers[:len(numbers)/group*group]
}

// Save returns the detail of a heartbeat with the counts of the requests that have ended. A detail that has not changed
// keeps its counts, because an attempt that continues from it makes the later requests again.
func (k *Keys) Save(detail msg.Payload) msg.Payload {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.saved.Body != nil && slices.Equal(k.saved.Body, detail.Body) {
		return k.saved
	}
	if k.resumed != nil {
		k.resumed.details++
	}
	if k.changed {
		k.saved.ContentType, k.changed = k.encode(), false
	}
	k.saved.Body = detail.Body
	return k.saved
}

func (k *Keys) encode() string {
	var counts, first []byte
	for _, scope := range k.scopes[:min(len(k.scopes), savedScopesMax+1)] { // the last one may be sharedScope
		counts = appendNumbers(counts, scope, k.counts[scope].ended)
	}
	if k.resumed != nil {
		first = k.resumed.encode()
	}
	return countsPrefix + base64.RawURLEncoding.EncodeToString(counts) + "." + base64.RawURLEncoding.EncodeToString(first)
}

func (r *resumption) encode() (b []byte) {
	for _, first := range r.first {
		var state uint64
		if first.loops {
			state = savedLoops
		} else if first.refused {
			state = savedRefused
		}
		if first.ended {
			b = appendNumbers(b, first.place, first.content, first.number, state)
		}
	}
	return b
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, number := range numbers {
		b = binary.AppendUvarint(b, number)
	}
	return b
}

// Unique returns the key, with a number if the attempt has used it in the scope before. It serves tasks without a
// nonce, whose earlier attempts may have run in a release that numbers the requests of each client.
func (k *Keys) Unique(scope Scope, key string) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.unique(scope, key)
}

func (k *Keys) unique(scope Scope, key string) string {
	if k.repeated == nil {
		k.repeated = map[scopedKey]int{}
	}

	// The caller of a request may reuse the memory of its strings.
	for i, part := range scope {
		scope[i] = strings.Clone(part)
	}
	scoped := scopedKey{scope, key}
	k.repeated[scoped]++
	if k.repeated[scoped] > 1 {
		return key + "-" + strconv.Itoa(k.repeated[scoped])
	}
	return key
}
