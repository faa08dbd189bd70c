package holdfast

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// Feed is a declared feed: a short, durable, ordered log for each key, whose values are a T in JSON. Each reader
// keeps its own position; see docs/guide/how-to/feeds.md.
type Feed[T any] struct {
	name  string
	value *shape.Shape
	drops *[]string // a pointer keeps the type comparable
}

// feed has the fields of every Feed, and the code that does not depend on the type of its values.
type feed Feed[Void]

// NewFeed declares a feed. [Feed.Options] binds it.
func NewFeed[T any](name string) Feed[T] { return Feed[T]{name: name, value: new(shapeOf[T]())} }

// Drops returns the feed with fields that its kept entries may have, and that T gives up. Like the option [Drops],
// it tells "workflow check" that their loss is intended.
func (f Feed[T]) Drops(fields ...string) Feed[T] {
	f.drops = new(slices.Concat(feed(f).dropped(), fields))
	return f
}

func (f feed) dropped() []string {
	if f.drops == nil {
		return nil
	}
	return *f.drops
}

// Name returns the name of the feed.
func (f Feed[T]) Name() string { return f.name }

// FeedOptions are the options of a feed. The zero value is valid.
type FeedOptions struct {
	Keep        int           // the entries that a key keeps: at most 100,000; default 1,000. Endpoints that are behind keep more
	For         time.Duration // the largest age of an entry; default 7 days
	GiveUpAfter time.Duration // an endpoint that has failed for so long is switched off; default 3 days
}

// Options returns the part that makes an app serve the feed.
func (f Feed[T]) Options(o FeedOptions) Part { return part{feed(f).bound(o, position())} }

func (f feed) bound(o FeedOptions, at string) *service.Feed {
	return &service.Feed{Name: f.name, At: at, Value: f.value, Keep: o.Keep, For: o.For, GiveUpAfter: o.GiveUpAfter, Drops: f.dropped()}
}

// Append adds an entry when the current turn commits, and not at all if it does not. In a workflow it is a step.
// The entries of one sender keep their order. An invalid key, a value over 64 KiB, or a feed that the app does not
// bind fails the turn. A run is parked until its feed is bound.
func (f Feed[T]) Append(s Sender, key string, value T) {
	feed(f).append(s, key, &value)
}

func (f feed) append(s Sender, key string, value any) {
	r, err := f.appending(key, value)
	send(s, r, err, nil)
}

// Submit adds an entry from outside, and returns its id when it is durable.
func (f Feed[T]) Submit(c *ClientContext, key string, value T, opts ...CallOption) (id string, err error) {
	return feed(f).submit(c, key, &value, opts)
}

func (f feed) submit(c *ClientContext, key string, value any, opts []CallOption) (id string, err error) {
	r, err := f.appending(key, value)
	if err = dropUnknown(c, err); err != nil {
		return "", refusal(c, err)
	}
	entry, err := askFeed[service.FeedEntry](c, withOptions(r, opts))
	return entry.ID, err
}

func (f feed) appending(key string, value any) (client.Request, error) {
	if f.value == nil {
		return client.Request{}, ErrInvalidArgument.Withf("the feed is not declared: make it with NewFeed")
	}
	data, err := f.value.Encode(value)
	if err != nil {
		err = fmt.Errorf("encode an entry of feed %s, a %v: %w", f.name, f.value.TypeName(), err)
	}
	if f.value.Void {
		data.Body = []byte("{}")
	}
	return client.Request{Operation: client.AppendFeed, Kind: f.name, Key: key, Body: data.Body}, err
}

func askFeed[A any](c *ClientContext, r client.Request) (a A, err error) {
	reply, err := c.invoke(r)
	if err == nil {
		err = json.Unmarshal(reply.Body, &a)
	}
	return a, err
}

// FeedEntry is an entry of a feed, or a reset.
type FeedEntry[T any] struct {
	ID    string // the position after it
	Value T
	Reset bool // entries were trimmed, deleted or lost: there is no Value, and all kept entries follow
}

// followPause is the time between two series of attempts of a follower whose server is away.
const followPause = time.Second

// Follow yields the entries after an id, once and in order, and waits for further ones. With "" it begins at the
// oldest kept entry, and with "now" at the end. It outlasts restarts of servers and broken connections. After
// its first answer, it also outlasts a server that lacks the feed.
//
// An error with an ID stands for one entry that is no T, such as one of another version of the program: the loop
// may continue. An error without an ID is the last: the context is done, or a server has refused the request.
//
//go:noinline
func (f Feed[T]) Follow(c *ClientContext, key, after string) iter.Seq2[FeedEntry[T], error] {
	return func(yield func(FeedEntry[T], error) bool) {
		// The first request does not wait: a repeat with "now" would miss entries.
		for r := (client.Request{Operation: client.ReadFeed, Kind: f.name, Key: key, After: after}); ; {
			page, err := askFeed[service.FeedPage](c, r)
			switch failure, ok := errors.AsType[*client.Error](err); {
			case ok && (failure.Retryable || (r.Wait && errors.Is(err, ErrNotFound))) && c.Err() == nil:
				// In a rolling deployment, a node may lack the feed. So ErrNotFound ends only a follower
				// that has had no answer yet, because it may have misspelled the name.
				select {
				case <-c.Done():
				case <-time.After(followPause):
				}
				continue
			case err != nil:
				yield(FeedEntry[T]{}, err)
				return
			case page.Reset && !yield(FeedEntry[T]{ID: page.After, Reset: true}, nil):
				return
			}

			for _, e := range page.Entries {
				if !yield(f.decode(e)) {
					return
				}
			}
			r.After, r.Wait = page.Next, true
		}
	}
}

func (f Feed[T]) decode(e service.FeedEntry) (FeedEntry[T], error) {
	entry := FeedEntry[T]{ID: e.ID}
	if err := decodeShown(f.value, e.Value, &entry.Value); err != nil {
		return FeedEntry[T]{ID: e.ID}, fmt.Errorf("decode entry %s of feed %s as %v: %w", e.ID, f.name, f.value.Value, err)
	}
	return entry, nil
}

// Delete removes the entries and the endpoints of a key. Its readers get a reset. It needs the role operate.
func (f Feed[T]) Delete(c *ClientContext, key string) error {
	_, err := c.invoke(client.Request{Operation: client.DeleteFeed, Kind: f.name, Key: key})
	return err
}

// Erase is Delete that also removes the key's waiting appends, deliveries, recorded answers and dead letters.
// After an error, call it again.
func (f Feed[T]) Erase(c *ClientContext, key string) error {
	return feed(f).erase(c, key)
}

func (f feed) erase(c *ClientContext, key string) error {
	if _, err := f.endpoints(c, key); errors.Is(err, ErrNotFound) {
		return err // without the feed, the name below may be that of a kind
	}
	_, err := c.invoke(client.Request{Operation: client.Erase, Kind: "feed-" + f.name, Key: key})
	return err
}

// Endpoint is a URL to which the server posts the entries of a key, signed and in order; see
// docs/guide/how-to/endpoints.md.
type Endpoint struct {
	Name      string // one of up to 16 in its key; empty: "default"
	URL       string
	Secret    string // as in Standard Webhooks: "whsec_" and base64; empty keeps the secrets, and "none" ends signing
	OldSecret string // also signs, during a rotation
	After     string // the id after which it begins; empty: a new one begins at the end, another keeps its position

	// Receipt is "required" if a 2xx counts only with the post's webhook-id in the header Webhook-Receipt, which
	// no proxy's page has. With "none", any 2xx counts. Empty keeps the setting, and a new endpoint has "none".
	Receipt string
}

// SetEndpoint adds an endpoint to a key, or changes one and switches it on.
func (f Feed[T]) SetEndpoint(c *ClientContext, key string, e Endpoint) error {
	return feed(f).setEndpoint(c, key, e)
}

func (f feed) setEndpoint(c *ClientContext, key string, e Endpoint) error {
	body := map[string]string{"url": e.URL, "secret": e.Secret, "old_secret": e.OldSecret, "after": e.After, "receipt": e.Receipt}
	return f.steer(c, client.SetEndpoint, key, e.Name, body)
}

// EndpointStatus describes an endpoint, without its secrets.
type EndpointStatus struct {
	Name         string    `json:"name"`
	URL          string    `json:"url"`               // only the scheme and the host
	State        string    `json:"state"`             // active, failing, paused, off or restored
	After        string    `json:"after"`             // its position
	Lag          uint64    `json:"lag"`               // the kept entries after the position
	Signed       bool      `json:"signed"`            // it has a secret
	Missed       uint64    `json:"missed"`            // the entries that were trimmed before their delivery
	Problem      string    `json:"problem,omitempty"` // of the last attempt
	FailingSince time.Time `json:"failing_since,omitzero"`
	NextAttempt  time.Time `json:"next_attempt,omitzero"`
	Receipt      string    `json:"receipt,omitempty"` // "required" or empty
}

// Endpoints returns the endpoints of a key.
func (f Feed[T]) Endpoints(c *ClientContext, key string) ([]EndpointStatus, error) {
	return feed(f).endpoints(c, key)
}

func (f feed) endpoints(c *ClientContext, key string) ([]EndpointStatus, error) {
	shown, err := askFeed[struct{ Endpoints []EndpointStatus }](c, client.Request{Operation: client.ListEndpoints, Kind: f.name, Key: key})
	return shown.Endpoints, err
}

// ReplayEndpoint delivers the entries after an id again, or with "" all kept entries.
func (f Feed[T]) ReplayEndpoint(c *ClientContext, key, name, after string) error {
	return feed(f).steer(c, client.ReplayEndpoint, key, name, map[string]string{"after": after})
}

// RemoveEndpoint removes an endpoint with its secrets.
func (f Feed[T]) RemoveEndpoint(c *ClientContext, key, name string) error {
	return feed(f).steer(c, client.RemoveEndpoint, key, name, nil)
}

func (f feed) steer(c *ClientContext, operation client.Operation, key, name string, body map[string]string) error {
	r := client.Request{Operation: operation, Kind: f.name, Key: key, Handler: name}
	if body != nil {
		r.Body, _ = json.Marshal(body) // texts have a JSON form
	}
	_, err := c.invoke(r)
	return err
}
