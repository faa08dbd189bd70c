package sorted

import "github.com/tidwall/btree"

// Set holds items in order. Two items are equal if neither is less than the other. NewSet returns one.
type Set[T any] struct{ boxes boxSet }

// NewSet returns an empty set.
func NewSet[T any](less func(a, b T) bool) *Set[T] {
	return &Set[T]{newBoxSet(func(a, b any) bool { return less(a.(T), b.(T)) })}
}

// Len returns the number of items.
func (s *Set[T]) Len() int { return s.boxes.count }

// Get returns the item that equals like, and reports whether there is one.
func (s *Set[T]) Get(like T) (T, bool) { return unbox[T](s.boxes.get(like)) }

// Set adds an item, or replaces the equal one.
func (s *Set[T]) Set(item T) { s.boxes.set(item, nil) }

// Hint remembers where an item was added. The zero value is ready to use.
type Hint = btree.PathHint

// SetNear is Set for an item that is probably near the previous one with the same hint.
func (s *Set[T]) SetNear(item T, hint *Hint) { s.boxes.set(item, hint) }

// Load is Set for items that mostly come in order.
func (s *Set[T]) Load(item T) { s.boxes.load(item) }

// Delete removes the item that equals like. It returns that item, and reports whether there was one.
func (s *Set[T]) Delete(like T) (T, bool) { return unbox[T](s.boxes.delete(like)) }

// Min returns the first item, and reports whether there is one.
func (s *Set[T]) Min() (T, bool) { return unbox[T](s.boxes.min()) }

// Max returns the last item, and reports whether there is one.
func (s *Set[T]) Max() (T, bool) { return unbox[T](s.boxes.max()) }

// DeleteMin removes the first item, if there is one.
func (s *Set[T]) DeleteMin() { s.boxes.deleteMin() }

// Scan yields all items in order.
func (s *Set[T]) Scan(yield func(T) bool) {
	s.boxes.scan(func(box any) bool { return yield(box.(T)) })
}

// Ascend yields the items that are not before from, in order.
func (s *Set[T]) Ascend(from T, yield func(T) bool) {
	s.boxes.ascend(from, func(box any) bool { return yield(box.(T)) })
}

// Cursor returns a cursor before the first item.
func (s *Set[T]) Cursor() Cursor[T] { return Cursor[T]{s.boxes.cursor()} }

// Cursor is a position in a Set. It is valid until the set changes.
type Cursor[T any] struct{ boxes boxCursor }

// Seek moves to the first item that is not before from, and reports whether there is one.
func (c Cursor[T]) Seek(from T) bool { return c.boxes.Seek(from) }

// Next moves to the next item, and reports whether there is one.
func (c Cursor[T]) Next() bool { return c.boxes.Next() }

// Item returns the item at which Seek or Next last arrived, or the zero value.
func (c Cursor[T]) Item() T {
	item, _ := c.boxes.Item().(T)
	return item
}

type boxCursor interface {
	Seek(from any) bool
	Next() bool
	Item() any
}

// boxSet is a Set without its type.
type boxSet struct {
	tree  any // a *btree.BTreeG[any]
	count int // as in boxMap
}

//go:noinline
func newBoxSet(less func(a, b any) bool) boxSet {
	return boxSet{tree: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
}

func itemsOf(s *boxSet) *btree.BTreeG[any] { return s.tree.(*btree.BTreeG[any]) }

//go:noinline
func (s *boxSet) get(like any) (any, bool) { return itemsOf(s).Get(like) }

//go:noinline
func (s *boxSet) set(box any, hint *Hint) {
	itemsOf(s).SetHint(box, hint)
	s.count = itemsOf(s).Len()
}

//go:noinline
func (s *boxSet) load(box any) {
	itemsOf(s).Load(box)
	s.count = itemsOf(s).Len()
}

//go:noinline
func (s *boxSet) delete(like any) (any, bool) {
	old, found := itemsOf(s).Delete(like)
	s.count = itemsOf(s).Len()
	return old, found
}

//go:noinline
func (s *boxSet) min() (any, bool) { return itemsOf(s).Min() }

//go:noinline
func (s *boxSet) max() (any, bool) { return itemsOf(s).Max() }

//go:noinline
func (s *boxSet) deleteMin() {
	itemsOf(s).PopMin()
	s.count = itemsOf(s).Len()
}

//go:noinline
func (s *boxSet) scan(yield func(any) bool) { itemsOf(s).Scan(yield) }

//go:noinline
func (s *boxSet) ascend(from any, yield func(any) bool) { itemsOf(s).Ascend(from, yield) }

//go:noinline
func (s *boxSet) cursor() boxCursor { return new(itemsOf(s).Iter()) }
