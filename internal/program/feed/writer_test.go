package feed

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// openTestWriter returns a writer that gives each write after those of its opening to a function.
func openTestWriter(ctx context.Context, send func(Write) error) *Writer {
	return OpenWriter(ctx, WriterConfig{Part: "p", Writer: "w", Send: func(body []byte) error {
		var w Write
		if err := json.Unmarshal(body, &w); err != nil || w.Number <= 1 {
			return err
		}
		return send(w)
	}})
}

func TestNoWriteFollowsAFailedOpening(t *testing.T) {
	refused := errors.New("refused")
	for _, failing := range []int{1, 2} {
		writes := 0
		w := OpenWriter(t.Context(), WriterConfig{Part: "p", Writer: "w", Send: func([]byte) error {
			if writes++; writes == failing {
				return refused
			}
			return nil
		}})
		added, closed := w.Add([]byte("1")), w.Close()
		if !errors.Is(added, refused) || !errors.Is(closed, refused) || writes != failing {
			t.Errorf("got %v and %v after %d writes, want the refusal twice after %d", added, closed, writes, failing)
		}
	}
}

func TestWriterGathersTheValuesOfFiftyMilliseconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, sent := time.Now(), make(chan string, 10)
		w := openTestWriter(t.Context(), func(w Write) error {
			sent <- fmt.Sprintf("%v %d %s %v", time.Since(began), w.Number, []byte(w.Values), w.End)
			return nil
		})
		for n := range 7 {
			if err := w.Add(fmt.Append(nil, n)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Millisecond)
		}
		if err := errors.Join(w.Close(), w.Close()); err != nil || !errors.Is(w.Add([]byte("7")), ErrClosed) {
			t.Errorf("got %v, or a value after Close is accepted", err)
		}
		close(sent)
		var got []string
		for line := range sent {
			got = append(got, line)
		}
		if want := []string{"50ms 2 [0,1,2] false", "110ms 3 [3,4,5] false", "140ms 4 [6] false", "140ms 5  true"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestWriterHoldsAMebibyteAndOneWriteAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count, valueBytes = 5000, 1000
		var added, received, inFlight atomic.Int64
		w := openTestWriter(t.Context(), func(w Write) error {
			if inFlight.Add(1) > 1 || len(w.Values) > WriteBytesMax+len("[]") {
				t.Errorf("got a write of %d bytes, or two in flight", len(w.Values))
			}
			defer inFlight.Add(-1)
			time.Sleep(time.Second)
			if held := (added.Load() - received.Load()) * valueBytes; held > bufferBytesMax+WriteBytesMax {
				t.Errorf("got %d bytes that are not durable, want at most a buffer and a write", held)
			}
			received.Add(int64(len(w.Values) / (valueBytes + 1)))
			return nil
		})
		for range count {
			if err := w.Add(bytes.Repeat([]byte("1"), valueBytes)); err != nil {
				t.Fatal(err)
			}
			added.Add(1)
		}
		if err := w.Close(); err != nil || received.Load() != count {
			t.Errorf("got %d values and %v, want %d", received.Load(), err, count)
		}
	})
}

func TestEndOfTheContextFreesAWriterThatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var writes atomic.Int64
		w := openTestWriter(ctx, func(Write) error {
			writes.Add(1)
			<-ctx.Done()
			return ctx.Err()
		})
		var err error
		for err == nil {
			err = w.Add(bytes.Repeat([]byte("1"), WriteBytesMax))
		}
		if closed := w.Close(); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(closed, err) || writes.Load() != 1 {
			t.Errorf("got %v and %v after %d writes, want the deadline twice after one", err, closed, writes.Load())
		}
	})
}
