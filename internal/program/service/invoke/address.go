package invoke

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file names the handlers that schedules, sources and subscriptions start. See docs/design/services.md#a-handler-is-a-target.

// AddressPrefix begins the text of each Address.
const AddressPrefix = "service/"

const nameCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

// Address is a handler as operators write it: service/SERVICE/HANDLER or service/SERVICE/KEY/HANDLER.
type Address struct {
	Service, Handler string // the service may have a scope: SERVICE@SCOPE
	Key              string // may be empty
}

// IsAddress reports whether a text is meant as an Address.
func IsAddress(text string) bool { return strings.HasPrefix(text, AddressPrefix) }

// ParseAddress is the inverse of Address.String. A key may have slashes.
func ParseAddress(text string) (a Address, _ *msg.Error) {
	rest, ok := strings.CutPrefix(text, AddressPrefix)
	a.Service, a.Handler, _ = strings.Cut(rest, "/")
	last := strings.LastIndexByte(a.Handler, '/')
	if last > 0 {
		a.Key, a.Handler = a.Handler[:last], a.Handler[last+1:]
	}

	isName := func(name string) bool { return name != "" && strings.Trim(name, nameCharacters) == "" }
	service, scope, scoped := strings.Cut(a.Service, "@")
	if !ok || !isName(service) || !isName(a.Handler) || (scoped && msg.ValidName(scope) != nil) {
		return Address{}, msg.Invalid("the target is %.100q: want service/SERVICE/HANDLER or service/SERVICE/KEY/HANDLER", text)
	}
	return a, a.checkKey(a.Key)
}

// String returns the address as operators write it.
func (a Address) String() string {
	if a.Key == "" {
		return AddressPrefix + a.Service + "/" + a.Handler
	}
	return AddressPrefix + a.Service + "/" + a.Key + "/" + a.Handler
}

// Target returns the handler with its scope, and without a sort.
func (a Address) Target() Target {
	service, scope, _ := strings.Cut(a.Service, "@")
	return Target{Service: service, Scope: scope, Key: a.Key, Handler: a.Handler}
}

func (a Address) checkKey(key string) *msg.Error {
	if msg.ValidKey(a.Service+"/"+key) != nil {
		return msg.Invalid("the key is %.64q: want at most %d bytes of UTF-8", key, msg.KeyBytesMax-len(a.Service)-1)
	}
	return nil
}

// Callee is a handler that is registered.
type Callee struct {
	Address
	Sort                  Sort
	NeedsInput, TakesJSON bool
}

// Directory has the registered handlers. It is safe for concurrent use.
type Directory interface {
	// Callee returns a handler without waiting, so a turn may call it. The answer may be a moment old.
	// The error is ErrNotRead, or has the code not_found.
	Callee(Address) (Callee, *msg.Error)
	// Update returns when Callee knows all changes that were answered before the call.
	Update(context.Context) *msg.Error
	// LimitWarnings describes the work that passes the limit of a service, given its queue or that of a handler.
	LimitWarnings(queue string) []string
}

// ErrNotRead is the error of a Directory in the first moments of a server. It needs no operator.
var ErrNotRead = msg.Errorf(msg.CodeUnavailable, "the server has not read its deployments yet")

// ErrNoServices is the error of a server without a Directory.
var ErrNoServices = msg.NotFound("the server runs no services: start it with --services")

// Find returns the handler with an address, without waiting. The directory may be nil.
func Find(d Directory, address string) (Callee, *msg.Error) {
	a, err := ParseAddress(address)
	if err != nil {
		return Callee{}, err
	}
	if d == nil {
		return Callee{}, ErrNoServices
	}
	c, err := d.Callee(a)
	if err == nil && c.Sort == SortService && a.Key != "" {
		err = msg.Invalid("%s has no keys: use %v", a.Service, Address{Service: a.Service, Handler: a.Handler})
	}
	return c, err
}

// FindLatest is Find for a request, which must see a registration that has preceded it.
func FindLatest(ctx context.Context, d Directory, address string) (Callee, *msg.Error) {
	if d != nil {
		if err := d.Update(ctx); err != nil {
			return Callee{}, err
		}
	}
	return Find(d, address)
}

// NeedsKey reports whether each invocation needs a key that the address lacks.
func (c *Callee) NeedsKey() bool { return c.Sort != SortService && c.Key == "" }

// Input returns the input of an invocation, without its ID. The key counts only if NeedsKey. It refuses an argument that
// the handler cannot read, because no sender would get the error of the SDK.
func (c *Callee) Input(key string, argument []byte) (*Input, *msg.Error) {
	if !c.NeedsKey() {
		key = c.Key
	}
	switch {
	case len(argument) == 0 && c.NeedsInput:
		return nil, msg.Invalid("%s/%s needs an input, and there is none", c.Service, c.Handler)
	case len(argument) > 0 && c.TakesJSON && !json.Valid(argument):
		return nil, msg.Invalid("the input is not JSON: declare another content type for %s/%s to take its bytes", c.Service, c.Handler)
	}
	to := c.Target()
	to.Key, to.Sort = key, c.Sort
	return &Input{Target: to, Argument: argument}, c.checkKey(key)
}

// HeaderSchedule has the id of the schedule that has started an invocation.
const HeaderSchedule = "holdfast-schedule"

// IsOfTrigger reports whether a source, a subscription or a schedule has started the invocation.
func (in *Input) IsOfTrigger() bool {
	schedule := msg.HeaderOf(in.Headers, HeaderSchedule)
	return in.Bounded || (schedule != "" && strings.HasPrefix(in.IdempotencyKey, schedule+"@"))
}
