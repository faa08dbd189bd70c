package rows

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestSkimmedPageCutsOnlyThePartsOfAWideRun(t *testing.T) {
	const rowBytes, entries = PageBytes / 4, 6
	keys, ref := Keys(1), msg.Ref{Kind: "flow", Key: "x"}
	journal := LargeField{Name: msg.JournalField, List: true, Whole: true}
	header := msg.AppendBytesField(nil, FieldHeader, journal.Append(msg.AppendBoolField(nil, 3, true), 4))

	for _, c := range []struct {
		parts, entries, want int
		skims, mayLack       bool
	}{
		{parts: 20, entries: entries, want: 20 + entries},
		{parts: 20, entries: entries, want: 4 + entries, skims: true, mayLack: true},
		{parts: 5, want: 4, skims: true, mayLack: true},
		{parts: 3, want: 3, skims: true},
	} {
		changes := []Change{{Key: keys.Of(TableInstance, ref), Value: header}}
		for n := range c.parts {
			changes = append(changes, Change{Key: fmt.Sprint(keys.Of(TablePart, ref), n), Value: make([]byte, rowBytes)})
		}
		for n := range c.entries {
			changes = append(changes, Change{Key: fmt.Sprint(keys.Field(ref, journal.Name), n), Value: make([]byte, rowBytes)})
		}
		store := new(Memory)
		if err := store.Write(changes); err != nil {
			t.Fatal(err)
		}

		g := &Page{First: keys.Table(TableInstance), End: End(keys.Table(TableInstance)), Skims: c.skims}
		if _, _, err := g.Read(store, ""); err != nil {
			t.Fatal(err)
		}
		if row := &g.Rows[0]; len(row.Encoded.More) != c.want || g.MayLackParts(row) != c.mayLack {
			t.Errorf("%+v: got %d rows, and MayLackParts returns %v", c, len(row.Encoded.More), g.MayLackParts(row))
		}
	}
}

// metered is a Reader that adds up the bytes of its scans.
type metered struct {
	Reader
	bytes int
}

func (m *metered) Scan(from, before string, yield func(key, value []byte) bool) error {
	return m.Reader.Scan(from, before, func(key, value []byte) bool {
		m.bytes += len(value)
		return yield(key, value)
	})
}

func TestSkimmedPageReportsAJournalOrLeavesItUnread(t *testing.T) {
	const entries, journalBytes = 4, 4 * PageBytes
	keys, ref := Keys(1), msg.Ref{Kind: "flow", Key: "x"}
	journal := LargeField{Name: msg.JournalField, List: true, Whole: true, Length: entries, Bytes: journalBytes}
	changes := []Change{{Key: keys.Of(TableInstance, ref), Value: msg.AppendBytesField(nil, FieldHeader, journal.Append(nil, 4))}}
	for n := range entries {
		changes = append(changes, Change{Key: fmt.Sprint(keys.Field(ref, journal.Name), n), Value: make([]byte, journalBytes/entries)})
	}
	store := new(Memory)
	if err := store.Write(changes); err != nil {
		t.Fatal(err)
	}

	for bytesMax, want := range map[int]int{0: journalBytes, journalBytes / 2: 0} {
		source, reported := &metered{Reader: store}, 0
		g := &Page{First: keys.Table(TableInstance), End: End(keys.Table(TableInstance)), Skims: true, BytesMax: bytesMax}
		if _, _, err := g.Read(Counted{source, func(bytes int) { reported += bytes }}, ""); err != nil {
			t.Fatal(err)
		}
		if read := source.bytes - len(changes[0].Value); read != want || reported != want || g.LacksJournal(ref) != (want == 0) {
			t.Errorf("at most %d bytes: got %d read and %d reported, want %d; LacksJournal returns %v", bytesMax, read, reported, want, g.LacksJournal(ref))
		}
	}
}
