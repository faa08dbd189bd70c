package shop

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
)

// Partner is the outside service that the activities call. A call has its effect when it arrives, even if the caller
// does not wait for the answer. A second call with the same action and key counts as a repeated activity.
type Partner struct {
	tally *tally.Tally

	mu             sync.Mutex
	calls          map[string]map[string]call // the first one, by action and key
	stepsMayRepeat bool
}

var _ http.Handler = (*Partner)(nil)

type call struct {
	at     time.Time
	caller string
}

// NewPartner returns a partner that reports to a tally.
func NewPartner(t *tally.Tally) *Partner {
	return &Partner{tally: t, calls: map[string]map[string]call{}}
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
	if first, ok := p.calls[action][key]; ok {
		if action == lookupAction && p.stepsMayRepeat {
			p.tally.Warn("a step was repeated")
			return
		}
		p.tally.Add(tally.RepeatedActivity, first.at, "%s %s: first by %s, again by %s", action, key, first.caller, caller)
		return
	}
	if p.calls[action] == nil {
		p.calls[action] = map[string]call{}
	}
	p.calls[action][key] = call{time.Now(), caller}
}

func (p *Partner) find(action, key string) (call, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	first, ok := p.calls[action][key]
	return first, ok
}

func (p *Partner) has(action, key string) bool {
	_, ok := p.find(action, key)
	return ok
}

func (p *Partner) keys(action string) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Keys(p.calls[action]))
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
