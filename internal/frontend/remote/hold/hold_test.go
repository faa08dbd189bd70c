package hold

import (
	"context"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// Goal: attempts see the actor that all their changes make, and the server gets the changes of
// the attempts that are not lost. Method: random operations on a hold, compared with maps.

// actor is a naive actor: entries by field and key. As a Source it is the server.
type actor map[string]map[string]string

func (a actor) Entry(_ context.Context, field, key string) ([]byte, bool, error) {
	value, found := a[field][key]
	return []byte(value), found, nil
}

func (a actor) Entries(_ context.Context, field string) (entries []remote.Entry, _ error) {
	for key, value := range a[field] {
		entries = append(entries, remote.Entry{Field: field, Key: key, Value: []byte(value)})
	}
	return entries, nil
}

func (a actor) State(ctx context.Context) (entries []remote.Entry, _ error) {
	for field := range a {
		if remote.IsState(field) {
			list, _ := a.Entries(ctx, field)
			entries = append(entries, list...)
		}
	}
	return entries, nil
}

func (a actor) clone() actor {
	c := actor{}
	for field, entries := range a {
		c[field] = map[string]string{}
		for key, value := range entries {
			c[field][key] = value
		}
	}
	return c
}

// apply makes a change and returns the number of entries that it replaced or removed.
func (a actor) apply(c remote.Change) (count uint64) {
	if a[c.Field] == nil {
		a[c.Field] = map[string]string{}
	}
	_, found := a[c.Field][c.Key]
	switch c.Kind {
	case remote.ChangePut, remote.ChangeRemove:
		if found {
			count = 1
		}
		delete(a[c.Field], c.Key)
		if c.Kind == remote.ChangePut {
			a[c.Field][c.Key] = string(c.Value)
		}
	case remote.ChangeClear:
		count = uint64(len(a[c.Field]))
		a[c.Field] = map[string]string{}
	case remote.ChangeReset:
		for field := range a {
			if remote.IsState(field) {
				count += uint64(len(a[field]))
				a[field] = map[string]string{}
			}
		}
	}
	return count
}

// attempt keeps the changes that it has not sent.
type attempt struct{ unsent []remote.Change }

func (a *attempt) Unsent() []remote.Change    { return a.unsent }
func (a *attempt) SendChange(c remote.Change) { a.unsent = append(a.unsent, c) }

// texts returns entries as a map.
func texts(entries []remote.Entry) map[string]string {
	m := map[string]string{}
	for _, e := range entries {
		m[e.Field+"/"+e.Key] = string(e.Value)
	}
	return m
}

func drawChange(t *rapid.T) remote.Change {
	c := remote.Change{
		Kind:  rapid.SampledFrom([]remote.ChangeKind{remote.ChangePut, remote.ChangePut, remote.ChangeRemove, remote.ChangeClear, remote.ChangeReset}).Draw(t, "kind"),
		Field: rapid.SampledFrom([]string{remote.FieldState, remote.FieldSubmap + "a", "r"}).Draw(t, "field"),
		Key:   rapid.SampledFrom([]string{"x", "y"}).Draw(t, "key"),
	}
	if c.Kind == remote.ChangeReset {
		c.Field = ""
	}
	if c.Kind == remote.ChangePut {
		c.Value = []byte(rapid.StringN(1, 3, -1).Draw(t, "value"))
	}
	return c
}

func TestHoldBehavesLikeTheActor(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ctx, server := t.Context(), actor{}
		for range rapid.IntRange(0, 6).Draw(t, "entries") {
			server.apply(drawChange(t))
		}
		var h Hold
		for range rapid.IntRange(1, 3).Draw(t, "attempts") {
			a, want := new(attempt), server.clone()
			h.Enter(a)
			if rapid.Bool().Draw(t, "start") {
				entries, _ := server.State(ctx)
				h.Start(entries)
			}
			for range rapid.IntRange(0, 12).Draw(t, "operations") {
				operate(t, &h, server, want)
			}
			lost := rapid.Bool().Draw(t, "lost")
			changes := h.Leave(a, lost)
			if lost {
				want = server.clone()
			} else {
				for _, c := range append(changes, a.unsent...) {
					server.apply(c)
				}
			}
			got, _ := server.State(ctx)
			expected, _ := want.State(ctx)
			if !reflect.DeepEqual(texts(got), texts(expected)) || len(server["r"]) != len(want["r"]) {
				t.Fatalf("after an attempt (lost: %v): got %v, want %v", lost, server, want)
			}
			h.Forget()
		}
	})
}

// operate makes a random operation on the hold and on the model.
func operate(t *rapid.T, h *Hold, server, want actor) {
	ctx := t.Context()
	field := rapid.SampledFrom([]string{remote.FieldState, remote.FieldSubmap + "a", "r"}).Draw(t, "field")
	var got, expected []remote.Entry
	switch rapid.IntRange(0, 4).Draw(t, "operation") {
	case 0:
		value, found, _ := h.Entry(ctx, server, field, "x")
		if text, exists := want[field]["x"]; found != exists || string(value) != text {
			t.Fatalf("entry x of %s: got %q %v, want %q %v", field, value, found, text, exists)
		}
	case 1:
		got, _ = h.Entries(ctx, server, field)
		expected, _ = want.Entries(ctx, field)
	case 2:
		got, _ = h.State(ctx, server)
		expected, _ = want.State(ctx)
	case 3:
		h.Refresh()
	default:
		c := drawChange(t)
		counts, _ := h.Change(ctx, server, c)
		if count := want.apply(c); counts[0] != count {
			t.Fatalf("%+v: got count %d, want %d", c, counts[0], count)
		}
	}
	if !reflect.DeepEqual(texts(got), texts(expected)) {
		t.Fatalf("got %v, want %v", texts(got), texts(expected))
	}
}

func TestLostAttemptKeepsTheChangesOfOthers(t *testing.T) {
	var h Hold
	outer, inner := new(attempt), new(attempt)
	put := func(key string) {
		if _, err := h.Change(t.Context(), actor{}, remote.Change{Kind: remote.ChangePut, Field: remote.FieldState, Key: key}); err != nil {
			t.Fatal(err)
		}
	}
	h.Enter(outer)
	put("outer")
	h.Enter(inner)
	put("inner")
	if changes := h.Leave(inner, true); len(changes) > 0 {
		t.Errorf("the lost attempt has %d changes, want 0", len(changes))
	}
	if changes := h.Leave(outer, false); len(changes) != 1 || changes[0].Key != "outer" || h.IsHeld() {
		t.Errorf("got changes %+v, want that of outer", changes)
	}
}
