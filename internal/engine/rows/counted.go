package rows

// Counted is a Reader whose owner learns of the memory that a large instance takes, while the instance is read.
type Counted struct {
	Reader
	Note func(bytes int) // may block
}

// tallyBytes is the least that one call of Counted.Note reports. Most instances are smaller, and cost no call.
const tallyBytes = 64 << 10

// tally sums the bytes that a read has kept, and has not yet reported.
type tally int

func (t *tally) add(r Reader, bytes int) {
	if *t += tally(bytes); *t < tallyBytes {
		return
	}
	if c, ok := r.(Counted); ok {
		c.Note(int(*t))
	}
	*t = 0
}
