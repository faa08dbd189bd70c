package answers

// List is a doubly linked list of entries.
type List struct {
	root  Entry // a sentinel
	Len   int
	Bytes int
}

func (l *List) init() { l.root.next, l.root.previous = &l.root, &l.root }

// Front returns the oldest entry, or nil.
func (l *List) Front() *Entry { return l.After(&l.root) }

// After returns the entry that follows a, or nil.
func (l *List) After(a *Entry) *Entry {
	if a.next == &l.root {
		return nil
	}
	return a.next
}

func (l *List) push(a *Entry) {
	last := l.root.previous
	last.next, a.previous = a, last
	a.next, l.root.previous = &l.root, a
	l.Len++
	l.Bytes += a.Bytes
}

func (l *List) remove(a *Entry) {
	a.previous.next, a.next.previous = a.next, a.previous
	a.previous, a.next = nil, nil
	l.Len--
	l.Bytes -= a.Bytes
}
