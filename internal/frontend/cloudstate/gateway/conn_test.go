package gateway

// Goal: a mergingConn changes when bytes are sent, and nothing else. Method: it talks to a plain socket.

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

// connect returns both ends of a connection whose server has read the client's first bytes.
func connect(t *testing.T, first string) (server *mergingConn, client net.Conn) {
	listener := mergingListener{livetest.Listen(t)}
	client, err := net.Dial("tcp", listener.Addr().String())
	must(t, err)
	accepted, err := listener.Accept()
	must(t, err)
	t.Cleanup(func() { _, _ = client.Close(), accepted.Close() })
	_, err = io.WriteString(client, first)
	must(t, err)
	_, err = io.ReadFull(accepted, make([]byte, len(first)))
	must(t, err)
	server = accepted.(*mergingConn)
	if got, want := server.reader != nil, first == preface; got != want {
		t.Fatalf("after %q the connection merges: %v, want %v", first, got, want)
	}
	return server, client
}

func TestMergedWritesArriveInOrderBeforeTheEnd(t *testing.T) {
	server, client := connect(t, preface)
	want := make([]byte, 8*pendingBytesMax)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want) // never fails
	go func() {
		defer server.Close()
		for rest := bytes.NewBuffer(want); rest.Len() > 0; {
			if _, err := server.Write(rest.Next(1 + rest.Len()%997)); err != nil {
				return // the client gets too little
			}
		}
	}()
	if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes and error %v, want the %d that were written", len(got), err, len(want))
	}
}

func TestClientThatDoesNotReadStopsWriteButNotClose(t *testing.T) {
	server, _ := connect(t, preface)
	must(t, server.SetWriteBuffer(1))
	ended, frame := make(chan error), make([]byte, 16<<10)
	go func() {
		var err error
		for err == nil {
			_, err = server.Write(frame)
		}
		ended <- err
	}()
	livetest.Eventually(t, "the buffer is full", func() bool {
		server.mu.Lock()
		defer server.mu.Unlock()
		return len(server.pending) >= pendingBytesMax
	})
	_ = server.Close() // the write that has failed has closed the socket
	if err := <-ended; len(server.pending) >= pendingBytesMax+len(frame) {
		t.Errorf("%d bytes are pending after %v, want less than %d", len(server.pending), err, pendingBytesMax+len(frame))
	}
}

func TestWritesOfHTTP1KeepTheirDeadline(t *testing.T) {
	server, _ := connect(t, "POST / HTTP/1.1\r\n")
	must(t, server.SetWriteDeadline(time.Unix(1, 0)))
	if _, err := server.Write([]byte("late")); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want a timeout", err)
	}
}
