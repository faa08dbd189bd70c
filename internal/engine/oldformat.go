package engine

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// CheckpointOfRows writes the rows of a partition as a checkpoint, in slices of about a number of bytes.
func CheckpointOfRows(c Config, source rows.Source, sliceBytes int, write func(slice []byte)) (err error) {
	defer rows.Catch(&err)
	c.Rows.Source = source
	p := New(c)
	rows.Must(p.Open())
	k := p.cache.keys
	b := p.saveHead(nil, p.index)
	add := func(more []byte) bool {
		if b = append(b, more...); len(b) >= sliceBytes {
			write(b)
			b = b[:0]
		}
		return true
	}
	head := k.table(tableHead)
	rows.Must(source.Scan(head+"\x00", k.head(headView, ""), func(_, value []byte) bool { return add(value) }))
	for _, a := range slices.SortedFunc(p.allAnswers, func(x, y *answers.Entry) int { return cmp.Compare(x.Index, y.Index) }) {
		entry, mark := msg.OpenMessage(nil, sliceAnswer, 128)
		entry = msg.AppendAnswerField(entry, 1, &a.Answer)
		entry = msg.AppendUvarintField(entry, 2, uint64(a.Index))
		add(msg.CloseMessage(msg.AppendTimeField(entry, 3, a.Time), mark))
	}
	table := k.table(tableInstance)
	rows.Must(source.Scan(table, rows.End(table), func(key, value []byte) bool {
		d := msg.NewDecoder("row", value)
		d.Next()
		h := decodeRowHeader(&d)
		_, tag := binary.Uvarint(value)
		size, length := binary.Uvarint(value[tag:])
		add(value[tag+length+int(size):])
		in := func(table byte) []byte { return append(k.begin(nil, table), key[tableBytes:]...) }
		if h.split {
			prefix := string(in(tablePart))
			rows.Must(source.Scan(prefix, rows.End(prefix), func(_, value []byte) bool { return add(value) }))
		}
		for _, f := range h.fields {
			prefix := string(appendText(in(tableEntry), f.name))
			rows.Must(source.Scan(prefix, rows.End(prefix), func(key, value []byte) bool {
				if f.list {
					return add(saveEntry(nil, sliceItem, f.name, "", value))
				}
				return add(saveEntry(nil, sliceEntry, f.name, string(key[len(prefix):]), value))
			}))
		}
		return true
	}))
	write(b)
	return nil
}
