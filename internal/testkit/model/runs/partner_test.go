//go:build integration

package runs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
)

var (
	errRefused = holdfast.NewError("refused", holdfast.Denied)
	errTooLate = holdfast.NewError("too_late", holdfast.Conflict)
	errDown    = errors.New("the partner is down")
)

// event is the sort of a record.
type event string

const (
	attempted event = "attempt"
	done      event = "effect"
	charged   event = "charge"
	refunded  event = "refund"
	voided    event = "void"   // refunds the charges under a token, and refuses later ones
	recalled  event = "recall" // the same, but fails with errTooLate if there is a charge
	asleep    event = "asleep"
	awake     event = "awake"
	sent      event = "sent"
	received  event = "received"
	operated  event = "operator"
)

// manner is the way in which the partner treats a request. By default the request succeeds.
type manner string

const (
	refuses   manner = "refused"
	failsOnce manner = "flaky"
	staysDown manner = "down"
	hangs     manner = "hangs"
	ships     manner = "ship"     // refuses until it is mended
	hangsUp   manner = "hangs up" // has its effect, and breaks the connection until it is mended
	expires   manner = "expires"  // has its effect, and refuses the token of the next call until it is mended

	losesAnswer manner = "lossy" // has its effect, and breaks the connection once
)

// request is the input of every activity and step.
type request struct {
	Key      string // names one execution of a statement
	Effect   event
	Manner   manner
	Takes    time.Duration
	Heeds    bool          // the attempt ends with its context
	Inline   bool          // it is a step
	Deadline time.Duration // by the partner's clock; 0 for none
	Uses     []string      // the keys of the results that the code has got
	Token    string        // by which a charge is done once, voided and recalled; may be empty
	Keyless  bool          // each attempt charges, even under the same token
}

// record is something that the partner has seen.
type record struct {
	request
	event  event
	at     time.Duration
	id     string            // the idempotency key of a charge or refund
	tenant string            // the carried header of an attempt
	fields map[string]string // of a value that was sent or received
	status string            // of a run
	name   naming            // that goes with the status; may be empty
	amount int               // of a balance
}

func (r record) String() string {
	text := fmt.Sprintf("%10v  %-8s  %s %s", r.at, r.event, r.Key, r.id)
	if r.status != "" {
		text += fmt.Sprint(r.status, " ", r.name)
	}
	if r.event == posted {
		text += fmt.Sprint(r.amount)
	}
	if r.fields != nil {
		text += fmt.Sprint(r.fields)
	}
	return text
}

// partner is the world outside of the server. It survives crashes, and is safe for concurrent use.
type partner struct {
	began    time.Time
	mended   atomic.Bool
	busy     atomic.Int64  // the attempts that will end by themselves
	attempts chan struct{} // wakes an operator who waits for the next attempt
	failed   sync.Map      // the keys that have failed once

	mu      sync.Mutex
	records []record
	newsAt  time.Duration // the time of the latest record with a new key

	tokens   sync.Mutex // for the following fields; it comes before mu
	standing []request  // the charges with a token that no void has refunded
	voids    []string   // each stands for all tokens that begin with it
	entries  int        // the charges and refunds under tokens so far
}

func newPartner() *partner { return &partner{began: time.Now(), attempts: make(chan struct{}, 1)} }

func (p *partner) note(r record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r.at = time.Since(p.began)
	if !slices.ContainsFunc(p.records, func(old record) bool { return old.Key == r.Key }) {
		p.newsAt = r.at
	}
	p.records = append(p.records, r)
}

func (p *partner) sinceNews() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.began) - p.newsAt
}

func (p *partner) recorded() []record {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.records)
}

// serve is one attempt. It has its effect at its end, unless its process has ended before.
func (p *partner) serve(ctx, process context.Context, r request) error {
	if err := process.Err(); err != nil {
		return err
	}
	p.note(record{request: r, event: attempted, tenant: holdfast.HeaderFrom(ctx, "tenant")})
	select {
	case p.attempts <- struct{}{}:
	default:
	}
	if err := p.connect(process, r); err != nil {
		return err
	}
	if err := p.work(ctx, process, r); err != nil {
		return err
	}
	if r.Manner == refuses || r.Manner == ships && !p.mended.Load() {
		return errRefused
	}
	if r.Token != "" {
		return p.honour(r)
	}
	effect := record{request: r, event: r.Effect}
	if r.Effect != done { // In a step, AttemptFrom would wait for the log, and so hide a result that is not durable.
		effect.id = holdfast.AttemptFrom(ctx).ID
	}
	p.note(effect)
	if r.Manner == hangsUp && !p.mended.Load() {
		return errDown
	}
	if r.Manner == expires && !p.mended.Load() {
		return callWithExpiredToken(ctx)
	}
	return nil
}

// honour has the effect of a request with a token.
func (p *partner) honour(r request) error {
	p.tokens.Lock()
	defer p.tokens.Unlock()
	isCovered := func(charge request) bool { return strings.HasPrefix(charge.Token, r.Token) }
	isCharged := slices.ContainsFunc(p.standing, isCovered)

	switch {
	case r.Effect == recalled && isCharged:
		return errTooLate
	case r.Effect != charged:
		for _, charge := range p.standing {
			if isCovered(charge) {
				p.enter(charge, refunded)
			}
		}
		p.standing = slices.DeleteFunc(p.standing, isCovered)
		p.voids = append(p.voids, r.Token)
	case slices.ContainsFunc(p.voids, func(void string) bool { return strings.HasPrefix(r.Token, void) }):
		return errRefused
	case r.Keyless || !isCharged:
		p.standing = append(p.standing, r)
		p.enter(r, charged)
		if r.Manner == losesAnswer {
			return errDown
		}
	}
	return nil
}

func (p *partner) enter(charge request, as event) {
	p.entries++
	p.note(record{request: charge, event: as, id: fmt.Sprintf("%.8s, entry %d", charge.Token, p.entries)})
}

// connect fails while the partner is down. It names the pause, because that of a Retry has a random part.
func (p *partner) connect(process context.Context, r request) error {
	switch r.Manner {
	case hangs:
		<-process.Done()
		return errDown
	case staysDown:
		return holdfast.RetryAfter(errDown, r.Takes)
	case failsOnce:
		if _, again := p.failed.LoadOrStore(r.Key, true); !again {
			return holdfast.RetryAfter(errDown, time.Second)
		}
	}
	return nil
}

func (p *partner) work(ctx, process context.Context, r request) error {
	p.busy.Add(1)
	defer p.busy.Add(-1)
	if !r.Heeds {
		ctx = context.WithoutCancel(ctx)
	}
	select {
	case <-time.After(r.Takes):
		return process.Err()
	case <-process.Done():
		return process.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}
