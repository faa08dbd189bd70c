package keyring

import (
	"bytes"
	"strings"
	"testing"
)

func TestEachChangedByteAndEachCutIsRefused(t *testing.T) {
	r, got := Random(), ""
	stored, _ := r.Marshal("secret")
	if err := r.Unmarshal(stored, &got); err != nil || got != "secret" {
		t.Fatalf("got %q, %v", got, err)
	}
	for i := range stored {
		changed := bytes.Clone(stored)
		changed[i] ^= 1
		if r.Unmarshal(changed, &got) == nil || r.Unmarshal(stored[:i], &got) == nil {
			t.Errorf("a change or cut at byte %d is accepted", i)
		}
	}
}

func TestWornKeyIsReplaced(t *testing.T) {
	r := Random()
	first := r.Encrypt(nil, 1, nil)
	r.current.Load().uses.Store(usesMax)
	if second := r.Encrypt(nil, 1, nil); bytes.Equal(first[:idOffset+saltBytes], second[:idOffset+saltBytes]) {
		t.Error("the salt has not changed")
	}
}

func TestInvalidKeysAreRefusedWithoutShowingThem(t *testing.T) {
	key := strings.Repeat("A", 43) + "="
	for _, text := range []string{"", key, "a AAAA", "a " + key + "\na " + key, key + " a"} {
		if _, err := Parse([]byte(text)); err == nil || strings.Contains(err.Error(), "AAAA") {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

// How much does encryption add to a typical record?
func BenchmarkEncrypt(b *testing.B) {
	r, record, buffer := Random(), make([]byte, 200), make([]byte, 300)
	b.ReportAllocs()
	for b.Loop() {
		r.Encrypt(buffer, 1, record)
	}
}
