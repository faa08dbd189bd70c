package answers

import "github.com/holdfast-io/holdfast/internal/msg"

// Save appends the next entries of a walk, as fields of a message, while b is shorter than
// limit. It reports whether the walk has ended. Entries after the index start are left out,
// because their records will be replayed.
func (l *List) Save(b []byte, number msg.FieldNumber, start msg.Index, limit int) (_ []byte, done bool) {
	for len(b) < limit {
		a := l.Advance()
		if a == nil || a.Index > start {
			l.Cursor = nil
			return b, true
		}
		var mark msg.Mark
		b, mark = msg.OpenMessage(b, number, 128)
		b = msg.CloseMessage(appendEntry(b, a), mark)
	}
	return b, false
}

func appendEntry(b []byte, a *Entry) []byte {
	b = msg.AppendAnswerField(b, 1, &a.Answer)
	b = msg.AppendUvarintField(b, 2, uint64(a.Index))
	return msg.AppendTimeField(b, 3, a.Time)
}

// Load reads an entry that Save has written.
func (t *Table) Load(outer *msg.Decoder) {
	d := outer.Sub("answer entry")
	a := decodeEntry(&d)
	t.Put(a.Answer, a.Index, a.Time)
	outer.Fail(d.Err())
}

func decodeEntry(d *msg.Decoder) (a Entry) {
	for d.Next() {
		switch d.Field() {
		case 1:
			a.Answer = d.Answer()
		case 2:
			a.Index = msg.Index(d.Uvarint())
		case 3:
			a.Time = d.Time()
		default:
			d.Unknown()
		}
	}
	a.Bytes = answerBytes(&a.Answer)
	return a
}
