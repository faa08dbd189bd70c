package answers

import "github.com/holdfast-io/holdfast/internal/msg"

func appendEntry(b []byte, a *Entry) []byte {
	b = msg.AppendAnswerField(b, 1, &a.Answer)
	b = msg.AppendUvarintField(b, 2, uint64(a.Index))
	return msg.AppendTimeField(b, 3, a.Time)
}

// Load reads an entry of a checkpoint.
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
