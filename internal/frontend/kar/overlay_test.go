package kar

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// counted counts the entries that scans yield.
type counted struct {
	msg.Fields
	read int
}

func (c *counted) Entries(name string, yield func(string, []byte) bool) {
	c.Fields.Entries(name, func(key string, value []byte) bool { c.read++; return yield(key, value) })
}

func stateWith(entries, valueBytes int) *counted {
	f := field.Map(remote.FieldState)
	for n := range entries {
		f.Put(fmt.Sprint(2*n), []byte(strings.Repeat("v", valueBytes)))
	}
	return &counted{Fields: field.ViewOf([]*field.Field{f})}
}

func TestAssignmentDoesNotReadALargeState(t *testing.T) {
	for _, fields := range []*counted{stateWith(2*stateBytesMax, 1), stateWith(100, stateBytesMax)} {
		o := overlay{fields: fields}
		if _, whole := o.small(stateBytesMax); whole || fields.read > 1 {
			t.Errorf("got whole %v after %d entries, want false after at most one", whole, fields.read)
		}
	}
}

func TestOverlayMergesItsChangesInOrder(t *testing.T) {
	o := overlay{fields: stateWith(4, 1)}
	o.remove(remote.FieldState, "0")
	for _, key := range []string{"7", "4", "1"} {
		o.put(remote.FieldState, key, []byte("new"))
	}
	entries, _ := o.small(stateBytesMax)
	got, _, _ := o.first(remote.FieldState)
	for _, e := range entries {
		got += fmt.Sprintf(" %s=%s", e.Key, e.Value)
	}
	if want := "1 1=new 2=v 4=new 6=v 7=new"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
