package frames

import (
	"slices"
	"testing"
)

func TestAwaitedReadsTheSuspensionsOfAllVersions(t *testing.T) {
	var m Message
	cancel := m.Bytes(2, []byte{SignalCancel})
	deep := m.Number(1, 1)
	for range futureDepthMax {
		deep = m.Bytes(4, deep)
	}
	for name, c := range map[string]struct {
		body Message
		want []uint32 // nil: it waits for more than completions
	}{
		"packed lists":    {m.Bytes(1, []byte{2, 4}).Bytes(2, []byte{SignalCancel}), []uint32{2, 4}},
		"single numbers":  {m.Number(1, 300).Number(2, SignalCancel).Number(1, 3), []uint32{300, 3}},
		"nested futures":  {m.Bytes(4, cancel.Bytes(4, m.Bytes(1, []byte{5}).Number(5, 2))), []uint32{5}},
		"an awakeable":    {m.Number(1, 2).Bytes(4, m.Bytes(2, []byte{AwakeableFirst})), nil},
		"a named signal":  {m.Number(1, 2).Text(3, "paid"), nil},
		"a cut message":   {m.Bytes(1, []byte{2, 4})[:3], nil},
		"a cut number":    {m.Bytes(1, []byte{0x80}), nil},
		"too many levels": {deep, nil},
	} {
		got, only := Awaited(Frame{Type: TypeSuspension, Body: c.body})
		if only != (c.want != nil) || only && !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, %t, want %v", name, got, only, c.want)
		}
	}
}
