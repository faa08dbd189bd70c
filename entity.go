package holdfast

import (
	"encoding/json"
	"fmt"
	"iter"
	"reflect"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// listPage is the number of keys that List requests at once: 1,000 keys of 64 bytes are
// 64 KiB.
const listPage = 1000

// Ref names one durable object.
type Ref struct{ Kind, Key string }

func untypedRefs(refs []Ref) []msg.Ref {
	list := make([]msg.Ref, len(refs))
	for i, r := range refs {
		list[i] = msg.Ref{Kind: r.Kind, Key: r.Key}
	}
	return list
}

// Affinity is a key space. Its kinds share a partition and a lock for each key.
type Affinity[K ~string] struct{ declaration *service.Affinity }

// NewAffinity declares a key space with keys of type K.
func NewAffinity[K ~string](name string) Affinity[K] {
	return Affinity[K]{&service.Affinity{Name: name, At: position()}}
}

// Ref names a key of the affinity, whether or not an entity exists there.
func (s Affinity[K]) Ref(key K) Ref { return Ref{Kind: s.declaration.Name, Key: string(key)} }

// Entity declares a kind of durable object with state S and key K. A key has 1 to 1,024
// bytes of UTF-8, and is not "." or "..".
type Entity[K ~string, S any] struct{ objects[K] }

// objects has the methods that entities and machines share.
type objects[K ~string] struct{ declaration *service.Kind }

// NewEntity declares a kind with string keys and an affinity of its own.
func NewEntity[S any](kind string, opts ...HandleOption) Entity[string, S] {
	return Entity[string, S]{objects[string]{newKind(kind, position(), reflect.TypeFor[S](), opts)}}
}

// NewEntityIn declares a kind in an affinity, whose type of keys it has.
func NewEntityIn[S any, K ~string](in Affinity[K], kind string, opts ...HandleOption) Entity[K, S] {
	k := newKind(kind, position(), reflect.TypeFor[S](), opts)
	k.PlaceIn(in.declaration)
	return Entity[K, S]{objects[K]{k}}
}

//go:noinline
func newKind(name, at string, state reflect.Type, opts []HandleOption) *service.Kind {
	return service.NewKind(contractOf(opts), name, at, state, fieldOf)
}

// Ref names one entity.
func (e objects[K]) Ref(key K) Ref { return Ref{Kind: e.declaration.Name, Key: string(key)} }

// Key returns the typed key of a turn.
func (e objects[K]) Key(ctx interface{ Key() string }) K { return K(ctx.Key()) }

// askEntity makes a request about an entity and decodes the JSON of its reply.
func askEntity[K ~string](c Caller, d *service.Kind, op client.Operation, key K, into any) error {
	body, err := c.canWait(client.Request{Operation: op, Kind: d.Name, Affinity: d.AffinityName(), Key: string(key)})
	if err != nil || into == nil {
		return err
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("decode the reply to %s of %s/%s: %w", op, d.Name, key, err)
	}
	return nil
}

// Exists reports whether the entity exists. It creates none.
func (e objects[K]) Exists(c Caller, key K) (exists bool, err error) {
	err = askEntity(c, e.declaration, client.Exists, key, &exists)
	return exists, err
}

// Delete removes the entity, if it exists, with its state and reminders. Later requests
// create a new one.
func (e objects[K]) Delete(c Caller, key K) error {
	return askEntity(c, e.declaration, client.Delete, key, nil)
}

// Reminder is a reminder that is set.
type Reminder struct {
	Name    string
	Handler string
	Due     time.Time     // the next firing
	Every   time.Duration // 0 without a period
	Cron    string        // "" without a calendar; with a zone as in "CRON_TZ=Europe/Berlin 0 3 * * *", which Cron takes
}

// Reminders returns the reminders of the entity.
func (e objects[K]) Reminders(c Caller, key K) ([]Reminder, error) {
	var set answer.Reminders
	if err := askEntity(c, e.declaration, client.Reminders, key, &set); err != nil {
		return nil, err
	}
	var list []Reminder
	for _, r := range set.Reminders {
		reminder := Reminder{Name: r.Name, Handler: r.Handler, Due: r.Due, Cron: r.Cron}
		if r.Every != "" {
			period, err := time.ParseDuration(r.Every)
			if err != nil {
				return nil, fmt.Errorf("period of reminder %s of %s/%s: %w", r.Name, e.declaration.Name, key, err)
			}
			reminder.Every = period
		}
		list = append(list, reminder)
	}
	return list, nil
}

// List yields the keys after the given one; the zero key is before all. It may miss keys
// that are created or deleted meanwhile. An error ends it.
//
//go:noinline
func (e objects[K]) List(c *ClientContext, after K) iter.Seq2[K, error] {
	return func(yield func(K, error) bool) {
		d, cursor := e.declaration, string(after)
		for {
			var page answer.KeyPage
			r := client.Request{Operation: client.List, Kind: d.Name, Affinity: d.AffinityName(), After: cursor, Limit: listPage}
			body, err := c.canWait(r)
			if err == nil {
				err = json.Unmarshal(body, &page)
			}
			if err != nil {
				yield("", fmt.Errorf("list %s after %q: %w", d.Name, cursor, err))
				return
			}
			for _, key := range page.Entities {
				if !yield(K(key), nil) {
					return
				}
			}
			if page.Next == "" {
				return
			}
			cursor = page.Next
		}
	}
}

// Inspect returns the committed state and the index of its last change, for operators
// and tests. The server migrates the state as it does for a read, and the call fails if
// that fails. Volatile fields are zero. [ErrNotFound] if the entity does not exist.
func (e Entity[K, S]) Inspect(c *ClientContext, key K) (s S, version uint64, err error) {
	stored, version, err := inspect(c, e.declaration, key)
	if err != nil {
		return s, 0, err
	}
	if err = e.declaration.DecodeInspected(stored, &s); err != nil {
		err = fmt.Errorf("decode the state of %s/%s as %T: %w", e.declaration.Name, key, s, err)
	}
	return s, version, err
}

func inspect[K ~string](c *ClientContext, d *service.Kind, key K) (stored json.RawMessage, version uint64, err error) {
	var entity answer.Entity
	if err = askEntity(c, d, client.Inspect, key, &entity); err == nil {
		err = unreadableError(&entity)
	}
	return entity.State, entity.Version, err
}

// unreadableError returns an error if the state of an entity does not have the present type.
func unreadableError(entity *answer.Entity) error {
	if entity.Unreadable == "" {
		return nil
	}
	return fmt.Errorf("inspect %s/%s: %s", entity.Kind, entity.Key, entity.Unreadable)
}

// EntityOptions has the options of a kind that concern only its implementation. The zero
// value is valid.
type EntityOptions[S any] struct {
	// Initial returns the state of a new entity; by default it is the zero value. It
	// must be pure: reads call it, too, and discard the result. Handlers get a copy.
	Initial func(key string) S

	// OnCreate returns the state of a new entity, instead of Initial. It may run
	// activities and wait. It runs once, before the first update; its result is durable.
	// Other requests wait. If it fails, the first request gets the error and the next
	// one with another idempotency key runs it again. If it returns ErrOutcomeUnknown
	// after an activity with AtMostOnce, the entity is parked instead.
	// A read of an entity that does not exist is ErrNotFound.
	OnCreate func(ctx *InitContext) (S, error)

	// Strict makes ErrNotFound of every request for a missing entity, except updates
	// declared with Creates.
	Strict bool

	// IdleTTL deletes an entity that had no turn for this time; 0 keeps it. Reads count.
	// After a restart the deletion may be later, by an eighth of the time and at most an hour.
	// A new or shorter one counts from its deployment, and the age of a restored backup does not count.
	// The state is gone for good, and so are pending reminders. A reminder that fires is a turn.
	IdleTTL time.Duration

	// StateBytesMax bounds the encoded state, without its maps and lists; 0 means 1 MiB.
	// A turn that exceeds it fails with ErrTooLarge.
	StateBytesMax int

	// Version is the version of the type S. Migrate reads the states of older versions.
	Version int

	// Migrate decodes the state of an older version. Without MigrateEntry that includes
	// the entries of its maps and lists, and only the result is kept. It must be pure:
	// reads and Inspect call it, too. An error parks the entity until other code can
	// read it.
	Migrate func(version int, state []byte) (S, error)

	// MigrateEntry returns the new value of an entry of a Map or List that older code
	// has stored. It is called when a handler reads the entry, so an upgrade takes no
	// time. Without Migrate the rest of the state is decoded as it is. An entry keeps its
	// version until it is written, so later versions need a MigrateEntry, too.
	MigrateEntry func(version int, field string, entry []byte) (any, error)

	// Activate sets the fields tagged `holdfast:"volatile"` before each turn. An error
	// parks the entity. Those fields begin each turn as zero, so they cache nothing between turns.
	Activate func(s *S) error
}

// Options returns the part that sets the options of the kind.
func (e Entity[K, S]) Options(o EntityOptions[S]) Part {
	return optionsPart(o, e.declaration, position())
}

// optionsPart returns the options without their type.
func optionsPart[S any](o EntityOptions[S], k *service.Kind, at string) Part {
	u := &service.Options{
		Kind: k, At: at, Strict: o.Strict, IdleTTL: o.IdleTTL, StateBytesMax: o.StateBytesMax,
		Version: o.Version, MigrateEntry: o.MigrateEntry,
	}
	if o.Initial != nil {
		u.Initial = func(key string, state any) { *state.(*S) = o.Initial(key) }
	}
	if o.OnCreate != nil {
		u.Create = func(r *service.Run) (any, error) {
			state, err := o.OnCreate(&InitContext{&WorkflowContext{r}})
			return &state, err
		}
	}
	if o.Migrate != nil {
		u.Migrate = func(version int, stored []byte, state any) (err error) {
			*state.(*S), err = o.Migrate(version, stored)
			return err
		}
	}
	if o.Activate != nil {
		u.Activate = func(state any) error { return o.Activate(state.(*S)) }
	}
	return part{u}
}
