package object

import (
	"cmp"
	"container/list"
	"maps"
	"slices"
)

// Expired is the Error for a client that the object may have forgotten.
const Expired = "expired: the command may have run; read again, and use a new Client"

// names orders the clients that may expire. It follows from the state, and is not stored.
type names struct {
	limit  int       // of all clients
	byAge  list.List // of strings; the first has the oldest last command
	places map[string]*list.Element
}

// touch makes a name the youngest.
func (n *names) touch(name string) {
	if place := n.places[name]; place != nil {
		n.byAge.MoveToBack(place)
	} else {
		put(&n.places, name, n.byAge.PushBack(name))
	}
}

// makeRoom reports whether another client fits, and forgets the oldest one for that if it must.
// The Since of a client is below the index of each of its commands, and so below the new floor.
func (o *Object[V, C, R]) makeRoom() bool {
	if len(o.state.Last) < o.names.limit {
		return true
	}
	oldest := o.names.byAge.Front()
	if oldest == nil {
		return false
	}
	name := o.names.byAge.Remove(oldest).(string)
	o.state.Floor = o.state.Last[name].Index
	delete(o.names.places, name)
	delete(o.state.Last, name)
	delete(o.state.Since, name)
	return true
}

// remember keeps the reply to a client's last command.
func (o *Object[V, C, R]) remember(reply Reply[R], since uint64) {
	put(&o.state.Last, reply.Client, reply)
	if since != 0 {
		put(&o.state.Since, reply.Client, since)
		o.names.touch(reply.Client)
	}
}

// orderNames derives the names from a restored state.
func (o *Object[V, C, R]) orderNames() {
	o.names = names{limit: o.names.limit}
	byIndex := func(a, b string) int { return cmp.Compare(o.state.Last[a].Index, o.state.Last[b].Index) }
	for _, name := range slices.SortedFunc(maps.Keys(o.state.Since), byIndex) {
		o.names.touch(name)
	}
}

// put adds to a map that may be nil.
func put[T any](m *map[string]T, name string, value T) {
	if *m == nil {
		*m = map[string]T{}
	}
	(*m)[name] = value
}
