package object

import (
	"cmp"
	"container/list"
	"maps"
	"slices"
)

// Expired is the Error for a client that the object may have forgotten.
const Expired = "expired: the command may have run; read again, and use a new Client"

// names has the known clients. All facts of one are together, because each node needs them for each command.
type names[R any] struct {
	limit  int // of all clients
	byName map[string]*knownClient[R]
	byAge  list.List // names of the clients that may expire; the first has the oldest last command
}

type knownClient[R any] struct {
	last  Reply[R]
	since uint64
	place *list.Element // in byAge, unless since is 0
}

// add makes a client known, as the youngest.
func (n *names[R]) add(name string, last Reply[R], since uint64) {
	c := &knownClient[R]{last: last, since: since}
	if since != 0 {
		c.place = n.byAge.PushBack(name)
	}
	put(&n.byName, name, c)
}

// renew keeps the reply to a client's next command, and makes it the youngest.
func (n *names[R]) renew(c *knownClient[R], last Reply[R]) {
	c.last = last
	if c.place != nil {
		n.byAge.MoveToBack(c.place)
	}
}

// stored returns the clients as a snapshot has them.
func (n *names[R]) stored() (last map[string]Reply[R], since map[string]uint64) {
	for _, name := range slices.Sorted(maps.Keys(n.byName)) {
		c := n.byName[name]
		put(&last, name, c.last)
		if c.since != 0 {
			put(&since, name, c.since)
		}
	}
	return last, since
}

// restore is the inverse of stored.
func (n *names[R]) restore(last map[string]Reply[R], since map[string]uint64) {
	*n = names[R]{limit: n.limit}
	byIndex := func(a, b string) int { return cmp.Compare(last[a].Index, last[b].Index) }
	for _, name := range slices.SortedFunc(maps.Keys(last), byIndex) {
		n.add(name, last[name], since[name])
	}
}

// makeRoom reports whether another client fits, and forgets the oldest one for that if it must.
// The Since of a client is below the index of each of its commands, and so below the new floor.
func (o *Object[V, C, R]) makeRoom() bool {
	if len(o.names.byName) < o.names.limit {
		return true
	}
	oldest := o.names.byAge.Front()
	if oldest == nil {
		return false
	}
	name := o.names.byAge.Remove(oldest).(string)
	o.state.Floor = o.names.byName[name].last.Index
	delete(o.names.byName, name)
	return true
}

// put adds to a map that may be nil.
func put[T any](m *map[string]T, name string, value T) {
	if *m == nil {
		*m = map[string]T{}
	}
	(*m)[name] = value
}
