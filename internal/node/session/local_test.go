package session

import (
	"bytes"
	"io"
	"net/http"
	"testing"
)

func TestPipeIsBoundedAndDeliversAllThatWasWrittenBeforeClose(t *testing.T) {
	up, down, want := newBuffer(), newBuffer(), bytes.Repeat([]byte("abc"), bufferBytes)
	from, to := &pipe{in: down, out: up}, &pipe{in: up, out: down}
	if n := from.tryWrite(want); n != bufferBytes {
		t.Fatalf("got %d bytes without a reader, want %d", n, bufferBytes)
	}
	go func() {
		from.Write(want[bufferBytes:])
		from.Close()
	}()
	if got, err := io.ReadAll(to); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes and %v, want %d", len(got), err, len(want))
	}
	if _, err := to.Write(want); err == nil {
		t.Error("got no error for a write after Close")
	}
}

func TestRefusalOfALocalServerEndsTheDial(t *testing.T) {
	if _, _, err := dial(t.Context(), &ClientConfig{Local: http.NotFoundHandler()}, "localhost", nil); err == nil {
		t.Error("got a session, want an error")
	}
}
