package replica

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/replica/codec"
)

// Key is the type of the keys of an Each.
type Key interface {
	~int | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~string
}

// Each has one instance of a component for each key, such as a slot or a sender. An instance
// begins when At or a message needs it, also after a restart. Its path ends with [key].
type Each[K Key, C any] struct {
	context *Context
	limit   int
	begin   func(*Context, K) C
	live    map[K]instance[C]
	retired K
	store   *Store[K] // of retired
}

type instance[C any] struct {
	component C
	scope     *scope
}

// NewEach returns a family of at most limit instances. Messages for more are lost. Negative
// keys count as retired.
func NewEach[K Key, C any](c *Context, limit int, begin func(c *Context, key K) C) *Each[K, C] {
	e := &Each[K, C]{context: c, limit: limit, begin: begin, live: map[K]instance[C]{}}
	register(c, "Each", c.node.families, c.path, func(path string) {
		if key, ok := e.keyIn(path); ok {
			e.Try(key)
		}
	})
	if c.node.unread[c.path+retiredSuffix] != nil {
		e.openStore()
	}
	c.scope.onEnd(func() { e.end(func(K) bool { return true }) })
	return e
}

const retiredSuffix = "#retired"

func (e *Each[K, C]) openStore() {
	c := *e.context
	c.path += retiredSuffix
	e.store = NewStore(&c, func(below K) { e.retired = below })
}

// keyIn returns the key of the instance to which a path belongs.
func (e *Each[K, C]) keyIn(path string) (key K, ok bool) {
	rest, ok := strings.CutPrefix(path, e.context.path+"[")
	text, _, _ := strings.Cut(rest, "]")
	ok = ok && codec.ParseKey(text, &key)
	return key, ok
}

// At returns the instance of a key. It stops the node where Try would report false.
func (e *Each[K, C]) At(key K) C {
	component, ok := e.Try(key)
	if !ok {
		e.context.Check(false, "no instance for %v: keys below %v are retired, and %d of %d are in use", key, e.retired, len(e.live), e.limit)
	}
	return component
}

// Try returns the instance of a key, or false if the key is retired or the family is full.
func (e *Each[K, C]) Try(key K) (C, bool) {
	i, ok := e.live[key]
	if ok || key < e.retired || len(e.live) >= e.limit || e.context.scope.ended {
		return i.component, ok
	}
	i.scope = &scope{}
	i.component = e.begin(&Context{e.context.node, e.context.path + "[" + codec.FormatKey(key) + "]", i.scope}, key)
	if e.live[key] = i; key < e.retired { // by its own constructor
		e.Retire(e.retired)
	}
	return i.component, true
}

// Len returns the number of instances.
func (e *Each[K, C]) Len() int { return len(e.live) }

// All yields the instances in the order of their keys.
func (e *Each[K, C]) All() iter.Seq2[K, C] {
	return func(yield func(K, C) bool) {
		for _, key := range slices.Sorted(maps.Keys(e.live)) {
			if i, ok := e.live[key]; ok && !yield(key, i.component) {
				return
			}
		}
	}
}

// Retired returns the key below which all are retired.
func (e *Each[K, C]) Retired() K { return e.retired }

// Retire ends all instances below a key: their timers stop, their stores are removed, and their
// messages are lost. Once it has removed a store, it stores the key, so that no instance begins
// again without its records.
func (e *Each[K, C]) Retire(below K) {
	e.retired = max(e.retired, below)
	effects := &e.context.node.effects
	writes := len(effects.Writes)
	e.end(func(key K) bool { return key < below })
	if e.store == nil && len(effects.Writes) > writes {
		e.openStore()
	}
	if e.store != nil {
		e.store.Replace(e.retired)
	}
}

// end ends the chosen instances, also those that have records but have not begun.
func (e *Each[K, C]) end(chosen func(K) bool) {
	n := e.context.node
	for key := range e.All() {
		if chosen(key) {
			e.live[key].scope.end()
			delete(e.live, key)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(n.unread)) {
		if key, ok := e.keyIn(path); ok && chosen(key) {
			delete(n.unread, path)
			n.write(Write{Path: path, Clear: true})
		}
	}
	n.bounds = slices.DeleteFunc(n.bounds, func(b bound) bool { return b.context.scope.ended })
}
