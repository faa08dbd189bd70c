package kar_test

import (
	"reflect"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/remotetest"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

func storedNouns() []codec.Noun {
	return []codec.Noun{&kar.Actor{}, &kar.Active{}, &kar.Sent{}, &kar.Told{}, &kar.Promise{}, &kar.Subscriber{},
		&kar.Reminder{}, &kar.Subscription{}}
}

func newLike(n codec.Noun) codec.Noun {
	return reflect.New(reflect.TypeOf(n).Elem()).Interface().(codec.Noun)
}

func TestStoredNounsSurviveEncoding(t *testing.T) {
	for _, n := range storedNouns() {
		if b := codec.Append(nil, n); len(b) > 0 {
			t.Errorf("an empty %T has %d bytes, want 0", n, len(b))
		}
		remotetest.Fill(n)
		got := newLike(n)
		if err := codec.Decode("noun", codec.Append(nil, n), got); err != nil || !reflect.DeepEqual(got, n) {
			t.Errorf("got %+v and error %v, want %+v", got, err, n)
		}
	}
}

func FuzzDecodeStoredNoun(f *testing.F) {
	for _, n := range storedNouns() {
		remotetest.Fill(n)
		f.Add(codec.Append(nil, n))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, n := range storedNouns() {
			if codec.Decode("noun", b, n) != nil {
				continue
			}
			if err := codec.Decode("noun", codec.Append(nil, n), newLike(n)); err != nil {
				t.Fatalf("decode %T again: %v", n, err)
			}
		}
	})
}
