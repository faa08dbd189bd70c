package shop

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"net/http"
	"net/url"
	"sync"
	"time"
	"unique"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
)

// Partner is the outside service that the activities call. A call has its effect when it arrives, even if the caller
// does not wait for the answer. A second call with the same action and key counts as a repeated activity.
// The partner forgets no call, because a repeat may come after its run has expired. It keeps only a hash of the key.
type Partner struct {
	tally *tally.Tally
	seed  maphash.Seed

	mu             sync.Mutex
	calls          map[uint64]call   // the first one, by the hash of action and key
	lowestKeys     map[string]string // by action
	stepsMayRepeat bool
}

var _ http.Handler = (*Partner)(nil)

type call struct {
	at     time.Time
	caller unique.Handle[string]
}

// NewPartner returns a partner that reports to a tally.
func NewPartner(t *tally.Tally) *Partner {
	return &Partner{tally: t, seed: maphash.MakeSeed(), calls: map[uint64]call{}, lowestKeys: map[string]string{}}
}

// AllowRepeatedSteps counts a repeated step as a warning. Repeated activities remain harm.
func (p *Partner) AllowRepeatedSteps() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stepsMayRepeat = true
}

// ServeHTTP notes a call, and answers after the time that it asks for.
func (p *Partner) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	takes, err := time.ParseDuration(query.Get("takes"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	p.note(query.Get("action"), query.Get("key"), query.Get("caller"))
	select {
	case <-time.After(takes):
	case <-r.Context().Done():
	}
}

func (p *Partner) note(action, key, caller string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if first, ok := p.calls[p.hash(action, key)]; ok {
		if action == lookupAction && p.stepsMayRepeat {
			p.tally.Warn("a step was repeated")
			return
		}
		p.tally.Add(tally.RepeatedActivity, first.at, "%s %s: first by %s, again by %s", action, key, first.caller.Value(), caller)
		return
	}
	if lowest, ok := p.lowestKeys[action]; !ok || key < lowest {
		p.lowestKeys[action] = key
	}
	p.calls[p.hash(action, key)] = call{time.Now(), unique.Make(caller)}
}

func (p *Partner) hash(action, key string) uint64 {
	return maphash.Comparable(p.seed, [2]string{action, key})
}

func (p *Partner) find(action, key string) (call, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	first, ok := p.calls[p.hash(action, key)]
	return first, ok
}

func (p *Partner) has(action, key string) bool {
	_, ok := p.find(action, key)
	return ok
}

func (p *Partner) lowestKey(action string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lowestKeys[action]
}

// call calls the partner from an activity.
func (p *process) call(ctx context.Context, action, key string, takes time.Duration) error {
	caller := fmt.Sprintf("%s (attempt %d)", p.name, holdfast.AttemptFrom(ctx).Number)
	query := url.Values{"action": {action}, "key": {key}, "takes": {takes.String()}, "caller": {caller}}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, p.partner+"?"+query.Encode(), http.NoBody)
	if err != nil {
		return err
	}
	response, err := p.web.Do(request)
	if err != nil {
		return fmt.Errorf("%s by %s: %w", action, caller, errors.Unwrap(err)) // The URL would only repeat these facts.
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s by %s: %s", action, caller, response.Status)
	}
	return nil
}

// calling returns an activity that only calls the partner, with its input as the key.
func (p *process) calling(action string, takes time.Duration) func(context.Context, string) (holdfast.Void, error) {
	return func(ctx context.Context, key string) (holdfast.Void, error) {
		return holdfast.Void{}, p.call(ctx, action, key, takes)
	}
}
